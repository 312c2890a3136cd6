// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/push_method.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"
#include "worker/exchange/messaging/block_kinds.h"
#include "worker/exchange/messaging/traffic.h"
#include "worker/transport/link_bound.h"
#include "worker/transport/member_name.h"

namespace gg {
namespace {

enum Kind : uint64_t { kDone = 1, kAsk, kAlive };

absl::Duration AskInterval(absl::Duration timeout) {
  return std::min(timeout / 8, absl::Seconds(15));
}

}  // namespace

PushMethod::PushMethod(ExchangeContext context, size_t max_floats, int pool, WireFormat format)
    : context_(std::move(context)),
      watch_(context_),
      guard_(context_),
      average_(context_),
      mailbox_(std::make_shared<Mailbox>(*context_.device, *context_.stream, *context_.group,
                                         *context_.clock, context_.size, max_floats, pool, format)),
      outbox_(std::make_shared<PushOutbox>(mailbox_)),
      inbox_(Inbox::Create(mailbox_)),
      peers_(context_.size) {}

absl::Status PushMethod::BeginStep(uint64_t step) {
  GG_RETURN_IF_ERROR(mailbox_->aborted());
  step_ = step;
  for (Peer& peer : peers_) peer.told = false;
  return Attend();
}

absl::StatusOr<ExchangeStats> PushMethod::EndStep(uint64_t step) {
  steps_done_ = step + 1;
  GG_RETURN_IF_ERROR(AfterStep());
  const uint64_t paces_done = Pace() + 1;
  if (average_.Due(paces_done)) {
    GG_RETURN_IF_ERROR(average_.RunPeriodic(paces_done, watch_, stats_, Share()));
  }
  CountExtraBytes(context_, mailbox_->link(), stats_);
  return std::exchange(stats_, ExchangeStats());
}

absl::StatusOr<ExchangeStats> PushMethod::Settle() {
  GG_RETURN_IF_ERROR(mailbox_->aborted());
  CountExtraBytes(context_, mailbox_->link(), stats_);
  return std::exchange(stats_, ExchangeStats());
}

absl::StatusOr<double> PushMethod::AverageReplicas(absl::Time deadline) {
  const absl::Duration patience = deadline - context_.clock->Now();
  GG_RETURN_IF_ERROR(Quiesce(patience));
  return Close(context_.clock->Now() + patience);
}

absl::StatusOr<double> PushMethod::Close(absl::Time deadline) {
  return average_.Run(steps_done_, deadline, Share(), ReplicaAverage::When::kClosing);
}

void PushMethod::Abort(absl::Status why) {
  average_.Abort(why);
  mailbox_->Abort(std::move(why));
}

Rank PushMethod::DrawPeer(Rng& rng) const {
  const Rank other = static_cast<Rank>(rng.Below(context_.size - 1));
  return other + (other >= context_.rank ? 1 : 0);
}

bool PushMethod::InLongTransfer(Rank rank) {
  const absl::Duration half = absl::Seconds(context_.spec.deadline_seconds) / 2;
  if (context_.clock->Now() - peers_[rank].heard < half) return false;
  return context_.group->Silence(rank, Channel::kExchange) < half ||
         (outbox_->UnderWay(rank) > 0 && context_.group->ViewSilence() < half);
}

void PushMethod::Describe(ConstFlat weights) {
  if (!mailbox_->link().widens() || weights.empty()) return;
  const auto [known, added] = kinds_.try_emplace(weights.data());
  if (added) known->second = KindsOf(*context_.arena, {weights});
  outbox_->Describe(known->second);
}

absl::StatusOr<Flat> PushMethod::Outgoing(Rank to) {
  GG_ASSIGN_OR_RETURN(const Flat body, outbox_->Outgoing(to));
  if (body.empty() && !aborted()) watch_.SendHeldBack(to, step_, Pace(), 0);
  return body;
}

absl::Status PushMethod::Halve(Rank to, Flat message) {
  const Flat live = context_.arena->weights();
  Describe(live);
  GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, live, message));
  if (mailbox_->link().exact()) return absl::OkStatus();
  GG_RETURN_IF_ERROR(Round(to, message.size()));
  return context_.device->Axpby(*context_.stream, -1, message, 2, live);
}

absl::Status PushMethod::Push(Rank to, uint64_t kind, uint64_t number, double weight,
                              size_t floats) {
  return Push(to, {.kind = kind, .step = step_, .number = number, .weight = weight}, floats);
}

absl::Status PushMethod::Push(Rank to, const PushNote& note, size_t floats) {
  GG_RETURN_IF_ERROR(outbox_->Push(to, note, floats));
  ++peers_[to].sent;
  ++stats_.messages_sent;
  const size_t bytes = mailbox_->link().WireBytes(floats);
  stats_.bytes_sent += bytes;
  CountTraffic(context_, "sent", to, 1, bytes);
  return absl::OkStatus();
}

void PushMethod::Tell(Rank to, uint64_t kind, uint64_t number) {
  outbox_->Push(to, {.kind = kind, .step = step_, .number = number});
}

void PushMethod::ReportDistance(double squared) {
  stats_.partner_distance = std::sqrt(squared);
  context_.metrics->Set(GaugeId::kGossipPartnerDistance, stats_.partner_distance);
}

absl::StatusOr<bool> PushMethod::Acceptable(const Inbox::Arrival& arrival, ConstFlat own,
                                            uint64_t age, double scale) {
  Norm& norm = own_norms_[own.data()];
  const bool measure = norm.uses++ % kDistanceEvery == 0 && context_.spec.norm_limit > 0;
  if (measure) {
    GG_ASSIGN_OR_RETURN(norm.value, NormOf(*context_.device, *context_.stream, {&own, 1}));
  }
  const ConstFlat body = arrival.body;
  const auto body_norm = [&] { return arrival.norm ? *arrival.norm : NormOf({&body, 1}); };
  const ReceiptVerdict verdict = guard_.Check(arrival.from, body_norm, scale * norm.value, age);
  if (verdict == ReceiptVerdict::kTake) return true;
  watch_.Refused(arrival.from, step_, 0, verdict, guard_, stats_);
  return false;
}

void PushMethod::ReportMixed(const Inbox::Arrival& arrival, absl::Time begun) {
  const auto age = static_cast<double>(Age(arrival.note.step));
  watch_.Done(arrival.from, begun, stats_);
  stats_.staleness_steps = age;
  context_.metrics->Set(GaugeId::kGossipStaleness, age);
  context_.metrics->Observe(HistogramId::kMessageAge, age);
}

absl::Status PushMethod::Attend() {
  GG_RETURN_IF_ERROR(NoteFailures());
  absl::Status status;
  for (const Inbox::Arrival& arrival : inbox_->Take()) {
    const bool heard = status.ok();
    if (heard) status = Hear(arrival);
    if (!heard || !Keeps()) status.Update(inbox_->Release(arrival));
  }
  return status;
}

absl::Status PushMethod::Hear(const Inbox::Arrival& arrival) {
  Peer& peer = peers_[arrival.from];
  peer.heard = context_.clock->Now();
  watch_.Alive(arrival.from);
  switch (arrival.note.kind) {
    case kDone: {
      const bool again = peer.done_at == arrival.note.step;
      const bool knows = arrival.note.weight != 0;
      if (!again || peer.promised != arrival.note.number) peer.done_since = peer.heard;
      peer.done_at = arrival.note.step;
      peer.promised = arrival.note.number;
      peer.knows = knows || (again && peer.knows);
      if (!knows) peer.told_knowingly = false;
      return absl::OkStatus();
    }
    case kAsk:
      Tell(arrival.from, kAlive, 0);
      peer.told = false;  // or it would not ask
      return absl::OkStatus();
    case kAlive:
      return absl::OkStatus();
  }
  if (!arrival.status.ok() || !arrival.body.empty()) ++peer.received;
  if (!arrival.body.empty()) {
    CountTraffic(context_, "received", arrival.from, 1,
                 mailbox_->link().WireBytes(arrival.body.size()));
  }
  const absl::Time start = context_.clock->Now();
  const absl::Status status = OnArrival(arrival);
  stats_.mixed += context_.clock->Now() - start;
  return status;
}

absl::Status PushMethod::NoteFailures() {
  std::vector<PushOutbox::Failure> failures = outbox_->TakeFailures();
  if (failures.empty()) return absl::OkStatus();
  // The bodies go with this, and a push may fail before the stream has filled it.
  GG_RETURN_IF_ERROR(context_.stream->Synchronize());
  for (PushOutbox::Failure& failure : failures) {
    if (failure.floats > 0) {
      --peers_[failure.to].sent;
      watch_.SendFailed(failure.to, failure.note.step, failure.status);
      OnFailure(failure);
    } else if (failure.note.kind == kDone) {
      peers_[failure.to].told = false;
    }
  }
  return absl::OkStatus();
}

void PushMethod::TellDone(Rank to) {
  Peer& peer = peers_[to];
  const bool knowingly = peer.done_at == step_;
  if (peer.told && (peer.told_knowingly || !knowingly)) return;
  // What is under way may fail, and would not come.
  if (outbox_->UnderWay(to) > 0 || !inbox_->Reachable(to)) return;
  peer.told = outbox_->Push(
      to, {.kind = kDone, .step = step_, .number = peer.sent, .weight = knowingly ? 1.0 : 0.0});
  peer.told_knowingly = peer.told && knowingly;
}

absl::Status PushMethod::Ended(Rank rank, absl::Duration patience) {
  Peer& peer = peers_[rank];
  const absl::Time now = context_.clock->Now();
  const absl::Duration deadline = absl::Seconds(context_.spec.deadline_seconds);
  const bool told = peer.told && peer.told_knowingly && outbox_->UnderWay(rank) == 0;
  // Two questions and an answer that is late.
  const absl::Duration left_after = std::min(deadline + 2 * AskInterval(patience), patience / 2);
  // Not of an earlier end, when the run went on after it.
  if (peer.done_at == step_ && told && (peer.knows || now >= peer.heard + left_after)) {
    if (peer.received >= peer.promised) return absl::OkStatus();
    // Messages keep their order: it was lost on the way, or is being read. What came behind it has not
    // been taken yet, and gets a time of its own.
    if (now >= peer.done_since + deadline &&
        context_.group->Silence(rank, Channel::kExchange) >= deadline) {
      if (!inbox_->GiveUp(rank)) return absl::OkStatus();
      peer.done_since = now;
    }
  }
  const std::string who = MemberName(context_.group->view(), rank);
  if (!inbox_->Reachable(rank) && now >= peer.heard + std::min(patience, deadline)) {
    return absl::DeadlineExceededError(absl::StrCat(who, " is gone"));
  }
  if (now >= peer.heard + patience && context_.group->Silence(rank, std::nullopt) >= patience) {
    return absl::DeadlineExceededError(
        absl::StrCat(who, " has sent no heartbeat for ", absl::FormatDuration(patience)));
  }
  return absl::UnavailableError(who);
}

absl::Status PushMethod::Quiesce(absl::Duration patience) {
  const absl::Time begun = context_.clock->Now();
  for (Peer& peer : peers_) peer.heard = peer.done_since = begun;
  const absl::Duration between = AskInterval(patience);
  absl::Time ask_at = begun + between;
  // Or all would connect to the same worker at once.
  const Rank first = IsLargeView(context_.size) ? context_.rank : 0;
  for (;;) {
    GG_RETURN_IF_ERROR(Attend());
    const absl::Time now = context_.clock->Now();
    const bool ask = now >= ask_at;
    if (ask) ask_at = now + between;
    const bool open = AnythingOpen();
    bool over = !open;
    for (int i = 0; i < context_.size; ++i) {
      const Rank r = (first + i) % context_.size;
      if (r == context_.rank) continue;
      if (!open) TellDone(r);
      const absl::Status ended = Ended(r, patience);
      if (absl::IsDeadlineExceeded(ended)) {
        return Annotate(ended, "waiting for all workers to finish their steps");
      }
      over &= ended.ok();
      if (!ask || ended.ok()) continue;
      Tell(r, kAsk, 0);
      inbox_->LookFurther(r);
    }
    if (over) return absl::OkStatus();
    // Limits of all kinds pass without news.
    const absl::Duration tick =
        std::min({between, absl::Seconds(context_.spec.deadline_seconds) / 4, absl::Seconds(1)});
    const absl::Status news = mailbox_->Await(now + tick);
    if (!news.ok() && !absl::IsDeadlineExceeded(news)) return news;
  }
}

}  // namespace gg
