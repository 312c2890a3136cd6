// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/streaming_gossip.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>
#include <vector>

#include "core/rng.h"
#include "core/spec/averages.h"
#include "core/status.h"
#include "worker/exchange/algorithms/partner_exchange.h"
#include "worker/exchange/average/outer_optimizer.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/health/partners_ahead.h"
#include "worker/exchange/messaging/fragments.h"

namespace gg {
namespace {

// With average_every the outer step follows that average instead (SlowMo).
bool OuterStepFollowsGossip(const ExchangeSpec& spec) {
  return spec.outer_optimizer != "none" && spec.average_every == 0;
}

// Each fragment is one unit of the PartnerExchange. At most one is open.
class StreamingGossip final : public ExchangeStrategy {
 public:
  StreamingGossip(ExchangeContext context, ExchangeRule rule,
                  std::unique_ptr<PartnerSchedule> schedule)
      : context_(std::move(context)),
        noloco_(OuterStepFollowsGossip(context_.spec)),
        at_once_(noloco_ || rule.overlap == Overlap::kNone),
        period_(static_cast<uint64_t>(std::max<int64_t>(1, context_.spec.period))),
        schedule_(std::move(schedule)),
        ahead_(*schedule_, context_.rank, *context_.group),
        parts_(rule.payload->PartsOf(*context_.arena)),
        fragments_(SplitIntoFragments(context_.arena->size(), context_.spec.fragments)),
        first_(FirstStreamedExchange(context_.seed, fragments_.size(), *schedule_)),
        // NoLoCo's periods continue through checkpoints, which may be more frequent.
        phase_(noloco_ ? period_ - 1 - context_.steps_before % period_ : 0),
        average_(context_),
        outer_(context_) {}

  absl::Status Build() {
    PartnerMessages messages;
    if (context_.codec != nullptr) {
      GG_ASSIGN_OR_RETURN(messages.floats,
                          context_.codec->Plan(fragments_, context_.spec.encoding));
    } else {
      GG_ASSIGN_OR_RETURN(messages.format, ParseEncoding(context_.spec, context_.seed));
      for (const Fragment& fragment : fragments_) {
        messages.floats.push_back(fragment.count * parts_.size());
      }
    }
    messages.one_at_a_time = NeedsFewBuffers(context_);
    messages.distance_units = static_cast<int>(fragments_.size());
    messages.rounds_per_turn = fragments_.size();
    // About as often, in steps, as without streaming.
    messages.measure_every =
        std::max<uint64_t>(1, messages.measure_every / period_ / fragments_.size());
    GG_ASSIGN_OR_RETURN(link_, PartnerExchange::Create(context_, std::move(messages)));
    return absl::OkStatus();
  }

  absl::string_view name() const override { return "gossip-grad"; }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(link_->aborted());
    if (step == 0) GG_RETURN_IF_ERROR(outer_.Begin());
    step_ = step;
    if (!due()) {
      link_->rounds().Continue();
      return absl::OkStatus();
    }
    GG_RETURN_IF_ERROR(link_->BeginRound(step, step / period_));
    const uint64_t number = first_ + link_->round();
    const uint64_t turn = number / fragments_.size();
    partners_ = ahead_.Of(turn);
    ShowRound(*context_.metrics, *schedule_, context_.spec.rotate, turn);
    link_->Meet(partners_);
    GG_RETURN_IF_ERROR(Close());
    fragment_ = static_cast<int>(number % fragments_.size());
    link_->Expect(fragment_, partners_);
    return at_once_ ? absl::OkStatus() : Share();
  }

  absl::Status BlockNeeded(BlockIndex /*block*/) override {
    if (noloco_ && due()) outer_.resting().BeforeUpdate();
    if (average_.Due(Paced(step_ + 1))) average_.resting().BeforeUpdate();
    return absl::OkStatus();
  }
  absl::Status GradientReady(BlockIndex block) override { return context_.update(block, step_); }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    outer_.resting().AfterUpdate();
    average_.resting().AfterUpdate();
    steps_done_ = step + 1;
    if (due() && at_once_) {
      GG_RETURN_IF_ERROR(Share());
      GG_RETURN_IF_ERROR(Close());
      if (noloco_) GG_RETURN_IF_ERROR(outer_.Step(fragments_[fragment_]));
    }
    const uint64_t paced = Paced(steps_done_);
    if (average_.Due(paced)) {
      link_->watch().ResetBudget();
      GG_RETURN_IF_ERROR(Close());
      GG_RETURN_IF_ERROR(average_.RunPeriodic(paced, link_->watch(), link_->stats()));
    }
    link_->EndStep();
    return link_->TakeStats();
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(link_->aborted());
    link_->watch().ResetBudget();
    GG_RETURN_IF_ERROR(Close());
    link_->Settle();
    return link_->TakeStats();
  }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    // Scripts that were stopped by one of them have done different numbers of steps.
    return average_.Run(link_->rounds().alone() ? 0 : steps_done_, deadline, std::nullopt,
                        ReplicaAverage::When::kClosing);
  }

  StragglerControl& stragglers() override { return link_->rounds(); }

  void Abort(absl::Status why) override {
    average_.Abort(why);
    link_->Abort(std::move(why));
  }

 private:
  // With the skipped rounds, so that a worker that was away meets the others at later averages.
  uint64_t Paced(uint64_t steps) const {
    return steps + link_->rounds().skipped_rounds() * period_;
  }
  bool due() const { return step_ % period_ == phase_; }

  absl::Status Share() {
    shared_.clear();
    for (const Flat part : parts_) shared_.push_back(fragments_[fragment_].Of(part));
    return link_->Share(fragment_, partners_, shared_, /*by_difference=*/true);
  }

  // Mixes the open fragment, or continues without the partner's.
  absl::Status Close() {
    UnitExchange& exchange = link_->latest(fragment_);
    if (!std::exchange(exchange.open, false)) return absl::OkStatus();
    // Every message is a period old by design, which staleness_bound must not reject.
    GG_ASSIGN_OR_RETURN(const Flat received,
                        link_->Collect(fragment_, exchange, /*by_difference=*/true, /*age=*/0));
    if (received.empty()) return absl::OkStatus();
    const absl::Time mixing = context_.clock->Now();
    GG_RETURN_IF_ERROR(context_.codec != nullptr ? MixByCodec(received) : Mix(exchange, received));
    link_->Mixed(exchange, mixing, at_once_ ? 0 : steps_done_ - exchange.step);
    return absl::OkStatus();
  }

  absl::Status MixByCodec(ConstFlat received) {
    if (const double squared = FragmentCodec::SquaredDistanceIn(received); squared >= 0) {
      const double distance = std::sqrt(squared * static_cast<double>(fragments_.size()));
      link_->stats().partner_distance = distance;
      context_.metrics->Set(GaugeId::kGossipPartnerDistance, distance);
    }
    return context_.codec->Mix(static_cast<size_t>(fragment_), received);
  }

  absl::Status Mix(const UnitExchange& exchange, Flat received) {
    const Fragment& fragment = fragments_[fragment_];
    const Flat sent = link_->Sent(fragment_, exchange);
    for (size_t part = 0; part < parts_.size(); ++part) {
      const Flat theirs = received.subspan(part * fragment.count, fragment.count);
      const Flat ours = sent.subspan(part * fragment.count, fragment.count);
      if (part == 0) GG_RETURN_IF_ERROR(link_->Measure(fragment_, exchange, ours, theirs));
      GG_RETURN_IF_ERROR(context_.device->AddDifference(*context_.stream, 0.5f, theirs, ours,
                                                        fragment.Of(parts_[part])));
    }
    return absl::OkStatus();
  }

  ExchangeContext context_;
  const bool noloco_;
  const bool at_once_;
  const uint64_t period_;  // steps
  const std::unique_ptr<PartnerSchedule> schedule_;
  PartnersAhead ahead_;
  const std::vector<Flat> parts_;  // of the arena, that travel
  const std::vector<Fragment> fragments_;
  const uint64_t first_;  // the exchange of round 0
  const uint64_t phase_;  // the first step that has a round, below period_
  ReplicaAverage average_;
  OuterOptimizer outer_;
  std::unique_ptr<PartnerExchange> link_;

  uint64_t step_ = 0;
  uint64_t steps_done_ = 0;
  int fragment_ = 0;  // of the latest round, as are the partners
  Partners partners_;
  std::vector<ConstFlat> shared_;  // what Share is about to send; kept for its memory
};

}  // namespace

bool NeedsStreamingGossip(const ExchangeSpec& spec) {
  return spec.algorithm == "gossip-grad" &&
         (spec.fragments > 1 || PeriodOf(spec, /*workers=*/2) > 1 || OuterStepFollowsGossip(spec));
}

uint64_t FirstStreamedExchange(uint64_t seed, uint64_t fragments, const PartnerSchedule& schedule) {
  const auto turns = static_cast<uint64_t>(std::max(1, schedule.round_length()));
  return Rng(seed, "first-exchange").Below(fragments * turns);
}

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeStreamingGossip(
    ExchangeContext context, ExchangeRule rule, std::unique_ptr<PartnerSchedule> schedule) {
  if (rule.payload->before_update) {
    return absl::InvalidArgumentError(
        "gossip-grad with exchange.fragments, period or outer_optimizer mixes models: use "
        "exchange.payload weights, not gradients");
  }
  auto gossip = std::make_unique<StreamingGossip>(std::move(context), rule, std::move(schedule));
  GG_RETURN_IF_ERROR(gossip->Build());
  return gossip;
}

}  // namespace gg
