// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/gossip_grad.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "core/rng.h"
#include "core/status.h"
#include "worker/exchange/algorithms/partner_exchange.h"
#include "worker/exchange/average/outer_optimizer.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/health/partners_ahead.h"
#include "worker/exchange/messaging/fragments.h"
#include "worker/exchange/messaging/host_codec.h"
#include "worker/exchange/messaging/units.h"
#include "worker/exchange/rule.h"

namespace gg {
namespace {

class GossipGrad final : public ExchangeStrategy, public StepMixing {
 public:
  GossipGrad(ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule)
      : context_(std::move(context)), schedule_(std::move(schedule)) {}

  absl::Status Build() {
    PartnerMessages messages = {
        .partners = static_cast<int>(partner_count_),
        .by_difference = streams_ || overlap_ == kStep || context_.spec.encoding != "fp32",
        .one_at_a_time = !gradients() && NeedsFewBuffers(context_)};
    if (streams_) {
      buckets_ = SplitIntoFragments(context_.arena->size(), plan_.fragments);
      first_ = FirstStreamedExchange(context_.seed, buckets_.size(), *schedule_);
      messages.rounds_per_turn = buckets_.size();
      // About as often, in steps, as without streaming.
      messages.measure_every =
          std::max<uint64_t>(1, messages.measure_every / period_ / buckets_.size());
    } else {
      for (const ExchangeUnit& unit : layers_.units) buckets_.push_back({unit.offset, unit.count});
      end_ = static_cast<int>(buckets_.size());
    }
    for (const Fragment& bucket : buckets_) {
      messages.parcels.push_back({bucket, ContentOf(plan_.payload)});
    }
    GG_ASSIGN_OR_RETURN(link_, PartnerExchange::Create(context_, std::move(messages)));
    link_->rounds().OnStopWaiting([this] { average_.StopWaiting(); });
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(link_->aborted());
    if (step == 0) GG_RETURN_IF_ERROR(outer_.Begin());
    step_ = step;
    ready_.assign(layers_.units.size(), 0);
    if (due()) return BeginRound();
    link_->rounds().Continue();
    return absl::OkStatus();
  }

  absl::Status BlockNeeded(BlockIndex block) override {
    if (overlap_ == kLayerwise) {
      const int bucket = layers_.unit_of_block[block];
      GG_RETURN_IF_ERROR(Close(bucket));
      link_->Expect(bucket, partners_);
    }
    if (plan_.outer_step_follows && due()) outer_.resting().BeforeUpdate();
    if (average_.Due(PacedSteps())) average_.resting().BeforeUpdate();
    return absl::OkStatus();
  }

  absl::Status GradientReady(BlockIndex block) override {
    if (!gradients()) GG_RETURN_IF_ERROR(context_.update(block, step_));
    outer_.resting().AfterUpdate();
    average_.resting().AfterUpdate();
    const int bucket = layers_.unit_of_block[block];
    if (++ready_[bucket] < layers_.units[bucket].blocks) return absl::OkStatus();
    if (overlap_ == kLayerwise) return Share(bucket);
    return overlap_ == kStep && gradients() ? ShareDelayedGradient(bucket) : absl::OkStatus();
  }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    steps_done_ = step + 1;
    if (due() && overlap_ == kNone) {
      for (int bucket = begin_; bucket < end_; ++bucket) GG_RETURN_IF_ERROR(Share(bucket));
      GG_RETURN_IF_ERROR(CloseModel());
    }
    // A job's first step does not wait, so that a slow link is tuned before any message crosses it.
    if (due() && context_.steps_before + step > 0) GG_RETURN_IF_ERROR(MixWithLaterPartners());
    if (due() && plan_.outer_step_follows) GG_RETURN_IF_ERROR(outer_.Step(buckets_[begin_]));
    if (const uint64_t paced = PacedSteps(); average_.Due(paced)) {
      link_->watch().ResetBudget();
      GG_RETURN_IF_ERROR(CloseModel());
      GG_RETURN_IF_ERROR(average_.RunPeriodic(paced, link_->watch(), link_->stats()));
    }
    link_->EndStep();
    return link_->TakeStats();
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(link_->aborted());
    link_->watch().ResetBudget();
    GG_RETURN_IF_ERROR(CloseModel());
    link_->Settle();
    return link_->TakeStats();
  }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    // Scripts that were stopped by one of them have done different numbers of steps.
    return average_.Run(link_->rounds().alone() ? 0 : steps_done_, deadline, std::nullopt,
                        ReplicaAverage::When::kClosing);
  }

  StragglerControl& stragglers() override { return link_->rounds(); }

  StepMixing* step_mixing() override {
    const bool is_late = overlap_ == kStep && !gradients();
    return context_.mixes_on_request && is_late ? this : nullptr;
  }

  // Mixes what the next BeginStep would.
  absl::Status AfterUpdate(bool mixes) override {
    steps_done_ = step_ + 1;
    return mixes && steps_done_ % period_ == 0 ? CloseModel() : absl::OkStatus();
  }

  void Abort(absl::Status why) override {
    average_.Abort(why);
    link_->Abort(std::move(why));
  }

 private:
  using enum OverlapMode;

  bool gradients() const { return plan_.partner_gradients; }
  // NoLoCo's periods continue through checkpoints, which may be more frequent.
  bool due() const {
    return (step_ + (plan_.outer_step_follows ? context_.steps_before + 1 : 0)) % period_ == 0;
  }
  // With this step and the skipped rounds, so that a worker that was away meets the others at later
  // averages.
  uint64_t PacedSteps() const { return step_ + 1 + link_->rounds().skipped_rounds() * period_; }

  absl::Status BeginRound() {
    GG_RETURN_IF_ERROR(link_->BeginRound(step_, step_ / period_));
    const uint64_t number = first_ + link_->round();
    turn_ = (streams_ ? number / buckets_.size() : number) * partner_count_;
    ShowRound(*context_.metrics, *schedule_, context_.spec.rotate, turn_);
    Meet(turn_);
    if (streams_) {
      GG_RETURN_IF_ERROR(CloseModel());
      begin_ = static_cast<int>(number % buckets_.size());
      end_ = begin_ + 1;
    } else {
      link_->stats().met = Meeting{number, partners_};
    }
    const bool shares = overlap_ == kStep && !gradients();
    for (int bucket = begin_; bucket < end_; ++bucket) {
      if (shares) GG_RETURN_IF_ERROR(Close(bucket));
      link_->Expect(bucket, partners_);
      if (shares) GG_RETURN_IF_ERROR(Share(bucket));
    }
    return absl::OkStatus();
  }

  void Meet(uint64_t turn) {
    partners_ = ahead_.Of(turn);
    link_->Meet(partners_);
  }

  absl::Status MixWithLaterPartners() {
    for (uint64_t partner = 1; partner < partner_count_; ++partner) {
      GG_RETURN_IF_ERROR(CloseModel());
      link_->watch().ResetBudget();
      Meet(turn_ + partner);
      const auto first = static_cast<int>(partner * buckets_.size());
      for (int unit = first + begin_; unit < first + end_; ++unit) {
        link_->Expect(unit, partners_);
        GG_RETURN_IF_ERROR(Share(unit));
      }
      for (int unit = first + begin_; unit < first + end_; ++unit) GG_RETURN_IF_ERROR(Close(unit));
    }
    return absl::OkStatus();
  }

  bool OfFirstPartner(int unit) const { return unit < std::ssize(buckets_); }

  // Takes a snapshot of the bucket and sends it to this round's partner.
  absl::Status Share(int bucket) {
    Partners partners = partners_;
    // Nobody waits for a message in a view that ends, and on a slow link it would delay the next.
    if (link_->rounds().alone()) partners.send_to = -1;
    return link_->Share(bucket, partners);
  }

  // The partner gets this gradient as it is; ours is then corrected by the previous exchange.
  absl::Status ShareDelayedGradient(int bucket) {
    const UnitExchange previous = link_->latest(bucket);
    GG_RETURN_IF_ERROR(Share(bucket));
    if (previous.open) GG_RETURN_IF_ERROR(Collect(bucket, previous));
    link_->Expect(bucket, partners_);
    return UpdateBlocks(bucket, step_);
  }

  // Waits for the partner's part and mixes it, or continues without it.
  absl::Status Collect(int bucket, const UnitExchange& exchange) {
    const uint64_t now = streams_ ? steps_done_ : std::max(step_, exchange.step + 1);
    const uint64_t age = overlap_ == kStep && OfFirstPartner(bucket) ? now - exchange.step : 0;
    return link_->Mix(bucket, exchange, age).status();
  }

  // Collects what the bucket has open; with gradients, the deferred updates follow.
  absl::Status Close(int bucket) {
    UnitExchange& exchange = link_->latest(bucket);
    if (!std::exchange(exchange.open, false)) return absl::OkStatus();
    GG_RETURN_IF_ERROR(Collect(bucket, exchange));
    return gradients() ? UpdateBlocks(bucket, exchange.step) : absl::OkStatus();
  }

  // Makes the weights this replica's model. A delayed gradient changes none before the next one.
  absl::Status CloseModel() {
    if (overlap_ == kStep && gradients()) return absl::OkStatus();
    for (int bucket = begin_; bucket < end_; ++bucket) GG_RETURN_IF_ERROR(Close(bucket));
    return absl::OkStatus();
  }

  absl::Status UpdateBlocks(int bucket, uint64_t step) {
    const ExchangeUnit& unit = layers_.units[bucket];
    for (BlockIndex block = unit.first; block < unit.first + unit.blocks; ++block)
      GG_RETURN_IF_ERROR(context_.update(block, step));
    return absl::OkStatus();
  }

  ExchangeContext context_;
  const std::unique_ptr<PartnerSchedule> schedule_;
  const ExchangePlan plan_ = context_.plan();
  const bool streams_ = plan_.streams || context_.make_codec != nullptr;
  // Fragments ignore the borders of layers.
  const OverlapMode overlap_ = plan_.outer_step_follows                  ? kNone
                               : streams_ && plan_.overlap == kLayerwise ? kStep
                                                                         : plan_.overlap;
  const uint64_t period_ = static_cast<uint64_t>(plan_.period);
  const uint64_t partner_count_ = static_cast<uint64_t>(plan_.partners);
  const UnitPlan layers_ =
      PlanUnits(*context_.arena, PayloadParts(plan_.payload, *context_.arena).size(),
                context_.spec.bucket_bytes);
  PartnersAhead ahead_{*schedule_, context_.rank, *context_.group};
  ReplicaAverage average_{context_};
  OuterOptimizer outer_{context_};
  std::vector<Fragment> buckets_;
  uint64_t first_ = 0;  // the exchange of round 0
  std::unique_ptr<PartnerExchange> link_;

  uint64_t step_ = 0, steps_done_ = 0;
  int begin_ = 0, end_ = 0;  // the buckets of the latest round
  uint64_t turn_ = 0;        // of the schedule, for that round's first partner
  Partners partners_;
  std::vector<int> ready_;  // gradients of this step, for each of layers_.units
};

}  // namespace

uint64_t FirstStreamedExchange(uint64_t seed, uint64_t fragments, const PartnerSchedule& schedule) {
  const auto turns = static_cast<uint64_t>(std::max(1, schedule.round_length()));
  return Rng(seed, "first-exchange").Below(fragments * turns);
}

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeGossipGrad(
    ExchangeContext context, std::unique_ptr<PartnerSchedule> schedule) {
  auto gossip = std::make_unique<GossipGrad>(std::move(context), std::move(schedule));
  GG_RETURN_IF_ERROR(gossip->Build());
  return gossip;
}

}  // namespace gg
