// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/none.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "core/spec/exchange/plan.h"
#include "core/status.h"
#include "worker/exchange/average/fragment_turns.h"
#include "worker/exchange/average/outer_optimizer.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/health/partner_watch.h"

namespace gg {
namespace {

// When a worker alone takes its outer steps: as often as it would among others.
FragmentTurns TurnsAlone(const ExchangeContext& context) {
  const ExchangeSpec& spec = context.spec;
  const size_t floats = context.arena->size();
  if (const ExchangePlan plan = context.plan();
      plan.algorithm->fragments == Algorithm::Fragments::kAllPerPeriod)
    return {floats, spec.fragments, plan.period};
  if (spec.average_every > 0) return {floats, 1, spec.average_every};
  return {floats, spec.fragments, std::max<int64_t>(1, spec.period) * spec.fragments};
}

class NoExchange final : public ExchangeStrategy {
 public:
  explicit NoExchange(ExchangeContext context)
      : context_(std::move(context)), watch_(context_), average_(context_), outer_(context_) {
    if (context_.size == 1 && outer_.enabled()) alone_ = TurnsAlone(context_);
  }

  absl::Status BeginStep(uint64_t step) override {
    step_ = step;
    GG_RETURN_IF_ERROR(outer_.Begin());
    if (average_.Due(step + 1)) average_.resting().BeforeUpdate();
    if (alone_ && alone_->Due(context_.steps_before + step + 1)) outer_.resting().BeforeUpdate();
    return average_.aborted();
  }
  absl::Status BlockNeeded(BlockIndex /*block*/) override { return absl::OkStatus(); }
  absl::Status GradientReady(BlockIndex block) override { return context_.update(block, step_); }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    average_.resting().AfterUpdate();
    outer_.resting().AfterUpdate();
    ExchangeStats stats;
    steps_done_ = step + 1;
    if (average_.Due(steps_done_)) {
      GG_RETURN_IF_ERROR(average_.RunPeriodic(steps_done_, watch_, stats));
    }
    if (!alone_.has_value()) return stats;
    if (const std::optional<int> due = alone_->Due(context_.steps_before + steps_done_)) {
      GG_RETURN_IF_ERROR(outer_.Step(alone_->fragment(*due)));
    }
    return stats;
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(average_.aborted());
    return ExchangeStats();
  }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    return average_.Run(steps_done_, deadline);
  }

  void Abort(absl::Status why) override { average_.Abort(why); }

 private:
  ExchangeContext context_;
  PartnerWatch watch_;
  ReplicaAverage average_;
  OuterOptimizer outer_;
  std::optional<FragmentTurns> alone_;  // of one worker with an outer optimizer
  uint64_t step_ = 0;
  uint64_t steps_done_ = 0;
};

}  // namespace

std::unique_ptr<ExchangeStrategy> MakeNoExchange(ExchangeContext context) {
  return std::make_unique<NoExchange>(std::move(context));
}

}  // namespace gg
