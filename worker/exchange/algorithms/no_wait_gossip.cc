// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/no_wait_gossip.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>
#include <vector>

#include "core/status.h"
#include "worker/exchange/algorithms/pull_method.h"
#include "worker/exchange/messaging/fragments.h"
#include "worker/exchange/messaging/host_codec.h"
#include "worker/exchange/norm.h"
#include "worker/transport/link_bound.h"

namespace gg {
namespace {

size_t MaxFloats(const FragmentCodec& codec, size_t fragments) {
  size_t floats = 0;
  for (size_t fragment = 0; fragment < fragments; ++fragment) {
    floats = std::max(floats, codec.Floats(fragment));
  }
  return floats;
}

class NoWaitGossip final : public RequestMethod, public StepMixing {
 public:
  NoWaitGossip(ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule,
               std::shared_ptr<FragmentCodec> codec, size_t fragments, Requests requests)
      : RequestMethod(std::move(context), MaxFloats(*codec, fragments), kBuffers, codec->format(),
                      codec->slots()),
        schedule_(std::move(schedule)),
        codec_(std::move(codec)),
        pace_(requests),
        period_(static_cast<uint64_t>(context_.plan().period)),
        bound_(static_cast<double>(context_.spec.staleness_bound > 0 ? context_.spec.staleness_bound
                                                                     : kDefaultBound) *
               static_cast<double>(fragments) * static_cast<double>(period_)),
        versions_(fragments),
        arrivals_(fragments),
        due_(static_cast<uint64_t>(context_.rank % 2) * period_) {}

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    step_ = kEndStep;
    return RequestMethod::AverageReplicas(deadline);
  }

  StepMixing* step_mixing() override { return context_.mixes_on_request ? this : nullptr; }
  absl::Status AfterUpdate(bool mixes) override { return mixes ? Attend() : absl::OkStatus(); }

 private:
  // A note's weight is the version of the values, or in a kDifference the change of version.
  enum Message : uint64_t { kValues = kRequest, kDifference, kNewerValues, kNoChange };
  static constexpr int kBuffers = 8;             // fragments in each direction
  static constexpr int64_t kDefaultBound = 128;  // exchanges of one fragment
  // Each open request pulls by half of the same distance, so a third would overshoot.
  static constexpr size_t kOpenPerFragment = 2;
  static constexpr int kPartnersTried = 8;
  static constexpr uint64_t kNormEvery = 10;  // arrivals of a fragment
  // The closing protocol wants one last step for all.
  static constexpr uint64_t kEndStep = uint64_t{1} << 60;

  // Requests are numbered from 0, and take the fragments in turn.
  size_t IndexOf(uint64_t request) const {
    return (request + context_.seed % 1024) % versions_.size();
  }
  double& Version(uint64_t request) { return versions_[IndexOf(request)]; }
  size_t Floats(uint64_t request) const { return codec_->Floats(IndexOf(request)); }

  void DescribeBody(uint64_t request) {
    if (mailbox_->link().widens()) outbox_->Describe(codec_->Kinds(IndexOf(request)));
  }

  absl::Status PushValues(Rank to, Message kind, uint64_t number, Flat body) {
    body = body.first(Floats(number));
    DescribeBody(number);
    GG_RETURN_IF_ERROR(codec_->Encode(IndexOf(number), number, body));
    return Push(to, kind, number, Version(number), body.size());
  }

  absl::StatusOr<bool> IsAcceptable(const Inbox::Arrival& arrival) {
    const size_t fragment = IndexOf(arrival.note.number);
    if (arrivals_[fragment]++ % kNormEvery == 0 && context_.spec.norm_limit > 0) {
      GG_RETURN_IF_ERROR(codec_->MeasureNorm(fragment));
    }
    const ConstFlat body = arrival.body;
    const auto norm = [&] {
      if (codec_->slots() != nullptr) return MessageSlots::NormIn(body);
      return arrival.norm ? *arrival.norm : NormOf({&body, 1});
    };
    return PassesGuard(arrival.from, norm, codec_->Norm(fragment), 0);
  }

  // Moves the fragment by `share` of the way to the request's values, and writes that move to `body`.
  absl::Status PullFragment(const Inbox::Arrival& request, float share, Flat body) {
    const size_t fragment = IndexOf(request.note.number);
    GG_ASSIGN_OR_RETURN(const double squared,
                        codec_->SquaredDistance(fragment, request.body, {}, DistanceDue()));
    if (squared >= 0) ReportDistance(squared * static_cast<double>(versions_.size()));
    DescribeBody(request.note.number);
    return codec_->Pull(fragment, request.body, share, body,
                        [&] { return Round(request.from, body.size()); });
  }

  absl::Status AfterStep() override {
    for (double& version : versions_) ++version;
    steps_ = step_ + 1;
    AnythingOpen();
    // A request that a later one has overtaken is with a slow partner, and holds up nothing.
    if (pace_ == Requests::kNone || step_ < due_ ||
        asked_ - answered_ >= kOpenPerFragment * versions_.size()) {
      return absl::OkStatus();
    }
    for (int tried = 0; tried < kPartnersTried; ++tried) {
      const Rank to = NextPartner();
      ++tries_;
      if (to < 0 || requests_.open(to) || !watch_.WorthWaiting(to) || HasEnded(to)) continue;
      if (IsLargeView(context_.size)) context_.group->Connect(NextPartner());
      return Ask(to);
    }
    return absl::OkStatus();
  }

  Rank NextPartner() const {
    // One round more after each cycle, so that no fragment keeps meeting the same distance.
    const uint64_t round = tries_ / versions_.size() + tries_ % versions_.size();
    return schedule_->At(context_.rank, round).send_to;
  }

  absl::Status Ask(Rank to) {
    const absl::Time begun = context_.clock->Now();
    GG_ASSIGN_OR_RETURN(const Flat body, Outgoing(to));
    if (body.empty()) return absl::OkStatus();
    const uint64_t number = requests_.Open(to, step_, begun);
    asked_ = number + 1;
    due_ = step_ + (pace_ == Requests::kEveryPeriod ? 1 : 2) * period_;
    GG_RETURN_IF_ERROR(PushValues(to, kValues, number, body));
    stats_.mixed += context_.clock->Now() - begun;
    return absl::OkStatus();
  }

  bool AnythingOpen() override {
    if (!RequestMethod::AnythingOpen()) answered_ = asked_;
    return requests_.any();
  }

  absl::Status OnArrival(const Inbox::Arrival& arrival) override {
    const PushNote& note = arrival.note;
    absl::Status status = arrival.status;
    const size_t floats = note.kind == kNoChange ? 0 : Floats(note.number);
    if (note.kind < kValues || note.kind > kNoChange || arrival.body.size() != floats ||
        !std::isfinite(note.weight)) {
      status.Update(absl::InvalidArgumentError("a message that does not fit this job"));
    }
    std::optional<OpenRequests::Request> request;
    if (note.kind != kValues) {
      request = requests_.Close(note.number, arrival.from);
      if (!request) status.Update(absl::InvalidArgumentError("an unrequested answer"));
    }
    if (status.ok()) return request ? TakeAnswer(arrival, *request) : Answer(arrival);
    watch_.Missed(arrival.from, steps_, 0, status, stats_);
    if (note.kind == kValues) Tell(arrival.from, kNoChange, note.number);
    return absl::OkStatus();
  }

  absl::Status Answer(const Inbox::Arrival& request) {
    // It has given up the request, and would not be there for the answer.
    if (HasEnded(request.from)) return absl::OkStatus();
    const absl::Time begun = context_.clock->Now();
    const uint64_t number = request.note.number;
    const double lead = request.note.weight - Version(number);
    Flat body;
    GG_ASSIGN_OR_RETURN(const bool acceptable, IsAcceptable(request));
    if (acceptable && lead > bound_) {
      GG_RETURN_IF_ERROR(Replace(request, begun));
    } else if (acceptable) {
      GG_ASSIGN_OR_RETURN(body, Outgoing(request.from));
    }
    if (body.empty()) {
      Tell(request.from, kNoChange, number);
      return absl::OkStatus();
    }
    // A request ages on its way; that is no staleness of its sender.
    if (-lead > bound_ + static_cast<double>(std::min(round_trip_, last_round_trip_))) {
      return PushValues(request.from, kNewerValues, number, body);
    }
    // Two requests that cross each take half of the way, or the models would swap.
    const std::optional<uint64_t> crossing = requests_.OpenNumber(request.from);
    const float share = crossing && IndexOf(*crossing) == IndexOf(number) ? 0.25f : 0.5f;
    body = body.first(Floats(number));
    GG_RETURN_IF_ERROR(PullFragment(request, share, body));
    Version(number) += share * lead;
    ReportMixed(request.from, begun, std::max(0.0, -lead));
    return Push(request.from, kDifference, number, share * lead, body.size());
  }

  absl::Status TakeAnswer(const Inbox::Arrival& answer, const OpenRequests::Request& request) {
    const PushNote& note = answer.note;
    answered_ = std::max(answered_, note.number + 1);
    last_round_trip_ = std::exchange(round_trip_, steps_ - request.step);
    if (note.kind == kNoChange) return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(const bool acceptable, IsAcceptable(answer));
    if (!acceptable) return absl::OkStatus();
    if (note.kind == kNewerValues) {
      // Unless another partner has brought it up to date meanwhile.
      const bool stale = note.weight - Version(note.number) > bound_;
      return stale ? Replace(answer, request.begun) : absl::OkStatus();
    }
    Version(note.number) -= note.weight;
    ReportMixed(answer.from, request.begun, static_cast<double>(round_trip_ - 1));
    return codec_->Subtract(IndexOf(note.number), answer.body);
  }

  absl::Status Replace(const Inbox::Arrival& newer, absl::Time begun) {
    context_.metrics->Add(CounterId::kGossipSkipped, 1, SkipReasonName(SkipReason::kStale));
    Version(newer.note.number) = newer.note.weight;
    ReportMixed(newer.from, begun, 0);
    return codec_->Replace(IndexOf(newer.note.number), newer.body);
  }

  absl::StatusOr<double> Close(absl::Time deadline) override {
    return average_.Run(0, deadline, std::nullopt, ReplicaAverage::When::kClosing);
  }

  const std::unique_ptr<PartnerSchedule> schedule_;
  const std::shared_ptr<FragmentCodec> codec_;
  const Requests pace_;
  const uint64_t period_;
  const double bound_;                 // steps
  std::vector<double> versions_;       // by fragment
  std::vector<uint64_t> arrivals_;     // by fragment
  uint64_t due_;                       // the step after which the next request may leave
  uint64_t steps_ = 0;                 // done
  uint64_t asked_ = 0, answered_ = 0;  // 1 + the newest request that has left, or was answered
  uint64_t tries_ = 0;
  uint64_t round_trip_ = 0, last_round_trip_ = 0;  // of the last two answers, in own steps
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeNoWaitGossip(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule, Requests requests) {
  // Weights cannot be sent in part.
  if (context.spec.encoding == "topk") context.spec.encoding = "int8";
  context.spec.average_every = 0;
  // These messages have neither the second moment nor the update that make fresh ones safe.
  const bool is_beside_fresh = context.plan().fresh_workers > 0;
  if (is_beside_fresh && context.spec.tune == "auto" && !IsFixed(context.spec, "encoding")) {
    context.spec.encoding = "fp32";
  }
  const bool has_momentum =
      context.plan().payload == Payload::kWeightsAndMomentum && !is_beside_fresh;
  const size_t floats = context.arena->size();
  // A fresh job's spec has one fragment, however large the model is.
  const auto least = static_cast<int64_t>((floats + kMaxMessageValues - 1) / kMaxMessageValues);
  std::vector<Parcel> parcels;
  for (const Fragment& fragment :
       SplitIntoFragments(floats, std::max(context.spec.fragments, least))) {
    parcels.push_back({fragment, has_momentum ? Content::kWeightsAndMomentum : Content::kWeights});
  }
  GG_ASSIGN_OR_RETURN(auto codec, MakeCodec(context, parcels));
  return std::make_unique<NoWaitGossip>(std::move(context), std::move(schedule), std::move(codec),
                                        parcels.size(), requests);
}

}  // namespace gg
