// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/partner_exchange.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/status.h"
#include "worker/exchange/messaging/host_codec.h"
#include "worker/exchange/messaging/traffic.h"

namespace gg {

bool NeedsFewBuffers(const ExchangeContext& context) {
  return context.make_codec != nullptr ||
         (context.device->uses_host_memory() && context.arena->block_count() == 1 &&
          context.arena->size() > kMirrorPieceFloats && context.spec.encoding != "topk");
}

PartnerExchange::PartnerExchange(ExchangeContext& context, PartnerMessages messages,
                                 std::shared_ptr<MessageCodec> codec)
    : context_(context),
      messages_(std::move(messages)),
      codec_(std::move(codec)),
      parcel_count_(messages_.parcels.size() * static_cast<size_t>(messages_.kinds)),
      distance_units_(static_cast<int>(messages_.parcels.size())),
      watch_(context),
      guard_(context),
      rounds_(*context.group, context.size, watch_),
      exchanges_(parcel_count_ * static_cast<size_t>(messages_.partners)),
      described_(exchanges_.size()) {}

PartnerExchange::~PartnerExchange() {
  if (inflight_ != nullptr) inflight_->Close();
}

absl::StatusOr<std::unique_ptr<PartnerExchange>> PartnerExchange::Create(
    ExchangeContext& context, PartnerMessages messages, std::shared_ptr<MessageCodec> codec) {
  if (codec == nullptr) {
    GG_ASSIGN_OR_RETURN(codec, MakeCodec(context, messages.parcels));
  }
  const InflightOptions options = {.one_at_a_time = messages.one_at_a_time,
                                   .slots = codec->slots(),
                                   .keeps_snapshot = !messages.is_within_step,
                                   .may_be_short = messages.is_within_step};
  std::unique_ptr<PartnerExchange> exchange(
      new PartnerExchange(context, std::move(messages), codec));
  std::vector<size_t> sizes(exchange->exchanges_.size());
  for (int unit = 0; unit < std::ssize(sizes); ++unit) {
    sizes[unit] = codec->Floats(exchange->ParcelOf(unit));
  }
  Device& device = *context.device;
  GG_ASSIGN_OR_RETURN(exchange->inflight_,
                      Inflight::Create(device, *context.stream, *context.group, *context.clock,
                                       sizes, codec->format(), options));
  exchange->rounds_.OnNews([weak = std::weak_ptr<Inflight>(exchange->inflight_)] {
    if (const auto inflight = weak.lock()) inflight->Wake();
  });
  exchange->rounds_.HeldBack(
      [weak = std::weak_ptr<Inflight>(exchange->inflight_)](Rank to, uint64_t round) {
        const auto inflight = weak.lock();
        return inflight && inflight->HeldBack(to, round);
      });
  // The word that it may be sent was lost with a connection.
  exchange->rounds_.OnAwaited(
      [weak = std::weak_ptr<Inflight>(exchange->inflight_)](Rank to, uint64_t round) {
        if (const auto inflight = weak.lock()) inflight->OnAdmitted(to, round);
      });
  if (codec->format().encoding != Encoding::kTopk) return exchange;
  for (const size_t floats : sizes) {
    auto rest = device.Allocate(floats * sizeof(float));
    if (!rest.ok()) return Annotate(rest.status(), "what topk leaves out");
    exchange->rests_.push_back(*std::move(rest));
  }
  return exchange;
}

absl::Status PartnerExchange::BeginRound(uint64_t step, uint64_t earlier) {
  GG_RETURN_IF_ERROR(inflight_->aborted());
  step_ = step;
  met_.clear();
  rounds_.Begin(earlier);
  watch_.ResetBudget();
  return absl::OkStatus();
}

void PartnerExchange::Meet(const Partners& partners) {
  Partners others = partners;
  for (const Partners& earlier : met_) {
    if (earlier.send_to == others.send_to) others.send_to = -1;
    if (earlier.recv_from == others.recv_from) others.recv_from = -1;
  }
  met_.push_back(partners);
  inflight_->Meet(round(), others.recv_from, others.send_to);
}

void PartnerExchange::Expect(int unit, const Partners& partners) {
  if (partners.recv_from < 0) return;
  const bool last_one_to_come = exchanges_[unit].open && exchanges_[unit].round != round();
  if (last_one_to_come) return;
  inflight_->PostRecv(unit, round(), partners.recv_from);
}

absl::Status PartnerExchange::Share(int unit, const Partners& partners) {
  const uint64_t round = rounds_.now();
  if (inflight_->link().widens() && !described_[unit]) {
    described_[unit] = true;
    inflight_->Describe(unit, codec_->Kinds(ParcelOf(unit)));
  }
  GG_RETURN_IF_ERROR(KeepRest(unit));
  const absl::Time start = context_.clock->Now();
  exchanges_[unit] = {.open = true,
                      .snapshot = false,
                      .step = step_,
                      .round = round,
                      .partners = partners,
                      .begun = start};
  const uint64_t turn = round / messages_.rounds_per_turn;
  const bool measure = turn < (messages_.one_at_a_time ? 2 : messages_.measure_every) ||
                       turn % messages_.measure_every == 0;
  if (measure && context_.spec.norm_limit > 0) {
    GG_RETURN_IF_ERROR(codec_->MeasureNorm(ParcelOf(unit)));
  }
  Rank to = partners.send_to;
  const bool needs_snapshot =
      messages_.is_within_step || (partners.recv_from >= 0 && messages_.by_difference);
  if (to < 0 && !needs_snapshot) return absl::OkStatus();
  // The link carries one message after the other anyway, so another buffer would gain little.
  if (const Rank holder = inflight_->HolderOfAll(); holder >= 0) {
    // Of the round before: a question about this one would tell it to give up that message.
    rounds_.Await(holder, round - 1, [&](absl::Time until, absl::FunctionRef<bool()> enough) {
      return inflight_->HasRoom(holder, unit, until, enough, /*limit=*/1);
    });
  }
  // Where the transport is only a little behind, a wait here saves the partner a whole deadline;
  // almost always there is none.
  if (to >= 0 && inflight_->HeldBy(to, unit) >= Inflight::kHeldPerPeer) {
    rounds_.Await(to, round, [&](absl::Time until, absl::FunctionRef<bool()> enough) {
      return inflight_->HasRoom(to, unit, until, enough);
    });
  }
  GG_ASSIGN_OR_RETURN(Flat message, inflight_->Outgoing(unit, round, to, context_.clock->Now()));
  watch_.Waited(start, stats_);
  GG_RETURN_IF_ERROR(inflight_->aborted());
  if (message.empty()) {
    watch_.SendHeldBack(std::exchange(to, -1), step_, round, BucketOf(unit));
    if (!messages_.is_within_step) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(message, inflight_->Outgoing(unit, round, to, context_.clock->Now()));
    GG_RETURN_IF_ERROR(inflight_->aborted());
  }
  const absl::Time copying = context_.clock->Now();
  GG_RETURN_IF_ERROR(Fill(unit, round, message));
  exchanges_[unit].snapshot = true;
  if (to >= 0) GG_RETURN_IF_ERROR(inflight_->Send(unit, round, to));
  stats_.mixed += context_.clock->Now() - copying;
  if (to < 0) return absl::OkStatus();
  const size_t bytes = inflight_->WireBytes(message);
  ++stats_.messages_sent;
  stats_.bytes_sent += bytes;
  CountTraffic(context_, "sent", to, 1, bytes);
  return absl::OkStatus();
}

absl::Status PartnerExchange::Fill(int unit, uint64_t round, Flat message) {
  GG_RETURN_IF_ERROR(codec_->Encode(ParcelOf(unit), round, message));
  if (!rests_.empty()) {
    const Flat rest = rests_[unit]->floats().subspan(0, message.size());
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, 1, rest, 1, message));
    GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, message, rest));
  }
  return absl::OkStatus();
}

absl::Status PartnerExchange::KeepRest(int unit) {
  const UnitExchange& last = exchanges_[unit];
  if (rests_.empty() || !last.snapshot || last.partners.send_to < 0) return absl::OkStatus();
  GG_RETURN_IF_ERROR(inflight_->AwaitEncoded(unit, last.round));
  const ConstFlat sent = inflight_->Sent(unit, last.round);
  const Flat rest = rests_[unit]->floats().subspan(0, sent.size());
  return context_.device->Axpby(*context_.stream, -1, sent, 1, rest);
}

absl::StatusOr<Flat> PartnerExchange::Collect(int unit, const UnitExchange& exchange) {
  const Rank partner = exchange.partners.recv_from;
  if (partner < 0) return Flat();
  const absl::Time start = context_.clock->Now();
  // Once more, in case that the buffer was not free when the step began.
  inflight_->PostRecv(unit, exchange.round, partner);
  // After a jump nobody is in that round any more.
  const bool passed = exchange.round + 1 < round();
  Rounds::Said said = Rounds::Said::kNothing;
  if (!passed) {
    said = rounds_.Await(partner, exchange.round,
                         [&](absl::Time until, absl::FunctionRef<bool()> enough) {
                           return inflight_->Ended(unit, exchange.round, until, enough);
                         });
  }
  const absl::Status arrived = inflight_->Await(unit, exchange.round, context_.clock->Now());
  watch_.Waited(start, stats_);
  GG_RETURN_IF_ERROR(inflight_->aborted());
  if (!arrived.ok() && passed) {
    watch_.WeWereLate(stats_);
    return Flat();
  }
  if (!arrived.ok() && said == Rounds::Said::kPassed) {
    watch_.MissedPassed(partner, exchange.step, BucketOf(unit), stats_);
    return Flat();
  }
  if (!arrived.ok() && said == Rounds::Said::kAside) {
    watch_.MissedAside(partner, exchange.step, BucketOf(unit), stats_);
    return Flat();
  }
  if (!arrived.ok()) {
    rounds_.Ask(partner, exchange.round);
    watch_.Missed(partner, exchange.step, BucketOf(unit), arrived, stats_);
    return Flat();
  }
  CountTraffic(context_, "received", partner, 1, inflight_->WireBytes(inflight_->Received(unit)));
  if (!Acceptable(unit, exchange)) return Flat();
  if (messages_.by_difference && !exchange.snapshot) {
    // Nothing of ours to take the difference to; the reason was counted when it was held back.
    ++stats_.exchanges_skipped;
    return Flat();
  }
  if (messages_.by_difference) GG_RETURN_IF_ERROR(inflight_->AwaitEncoded(unit, exchange.round));
  return inflight_->Received(unit);
}

bool PartnerExchange::Acceptable(int unit, const UnitExchange& exchange) {
  const Rank partner = exchange.partners.recv_from;
  const auto norm = [&] { return inflight_->ReceivedNorm(unit); };
  const ReceiptVerdict verdict =
      guard_.Check(partner, norm, codec_->Norm(ParcelOf(unit)), /*age=*/0);
  if (verdict == ReceiptVerdict::kTake) return true;
  watch_.Refused(partner, exchange.step, BucketOf(unit), verdict, guard_, stats_);
  return false;
}

absl::StatusOr<bool> PartnerExchange::Mix(int unit, const UnitExchange& exchange, uint64_t age) {
  GG_ASSIGN_OR_RETURN(const Flat theirs, Collect(unit, exchange));
  if (theirs.empty()) return false;
  const absl::Time mixing = context_.clock->Now();
  const Flat ours = messages_.by_difference ? inflight_->Sent(unit, exchange.round) : Flat();
  if (unit < distance_units_) GG_RETURN_IF_ERROR(Measure(unit, exchange, theirs, ours));
  GG_RETURN_IF_ERROR(codec_->Mix(ParcelOf(unit), theirs, ours, messages_.share));
  stats_.mixed += context_.clock->Now() - mixing;
  watch_.Done(exchange.partners.recv_from, exchange.begun, stats_);
  stats_.staleness_steps = static_cast<double>(age);
  context_.metrics->Set(GaugeId::kGossipStaleness, stats_.staleness_steps);
  context_.metrics->Observe(HistogramId::kMessageAge, static_cast<double>(age));
  return true;
}

absl::StatusOr<bool> PartnerExchange::Close(int unit) {
  exchanges_[unit].open = false;
  return Mix(unit, exchanges_[unit], /*age=*/0);
}

void PartnerExchange::Skip(int unit) {
  UnitExchange& exchange = exchanges_[unit];
  exchange.open = false;
  if (exchange.partners.recv_from < 0) return;
  inflight_->Await(unit, exchange.round, context_.clock->Now()).IgnoreError();
  ++stats_.exchanges_skipped;
}

bool PartnerExchange::HasEnded(int unit) {
  const UnitExchange& exchange = exchanges_[unit];
  const Rank partner = exchange.partners.recv_from;
  if (partner < 0) return true;
  return inflight_->PostRecv(unit, exchange.round, partner) &&
         inflight_->Ended(unit, exchange.round, absl::InfinitePast(), [] { return true; });
}

absl::Status PartnerExchange::Measure(int unit, const UnitExchange& exchange, ConstFlat theirs,
                                      ConstFlat ours) {
  const bool is_due = exchange.round / messages_.rounds_per_turn % messages_.measure_every == 0;
  GG_ASSIGN_OR_RETURN(const double squared,
                      codec_->SquaredDistance(ParcelOf(unit), theirs, ours, is_due));
  if (squared >= 0) squared_distances_[unit] = squared;
  return absl::OkStatus();
}

void PartnerExchange::Settle() {
  const absl::Time start = context_.clock->Now();
  inflight_->Flush(rounds_.alone() ? start : start + watch_.deadline());
  watch_.Waited(start, stats_);
}

void PartnerExchange::EndStep() {
  const uint64_t over = round() - std::min(round(), inflight_->apart());
  inflight_->ReleaseHeld(over);
  context_.group->Expire(Channel::kExchange, over);
  for (const Inflight::SendFailure& failure : inflight_->TakeSendFailures()) {
    watch_.SendFailed(failure.to, failure.step, failure.status);
  }
}

ExchangeStats PartnerExchange::TakeStats() {
  CountExtraBytes(context_, inflight_->link(), stats_);
  if (std::ssize(squared_distances_) == distance_units_) {
    double sum = 0;
    for (const auto& [unit, squared] : squared_distances_) sum += squared;
    squared_distances_.clear();
    stats_.partner_distance = std::sqrt(sum);
    context_.metrics->Set(GaugeId::kGossipPartnerDistance, stats_.partner_distance);
  }
  return std::exchange(stats_, ExchangeStats());
}

}  // namespace gg
