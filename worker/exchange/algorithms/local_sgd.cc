// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/local_sgd.h"

#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/plan.h"
#include "core/status.h"
#include "worker/exchange/algorithms/local_steps.h"
#include "worker/exchange/average/fragment_turns.h"
#include "worker/exchange/average/outer_optimizer.h"

namespace gg {
namespace {

// Lane f is that of fragment f. Where there are several, buffers have a lane behind them.
class LocalSgd final : public LocalSteps {
 public:
  LocalSgd(ExchangeContext context, std::vector<Lane> lanes, FragmentTurns turns)
      : LocalSteps(std::move(context), std::move(lanes)),
        turns_(std::move(turns)),
        outer_(context_) {}

  absl::Status Build() override {
    GG_RETURN_IF_ERROR(LocalSteps::Build());
    if (!streams() || context_.spec.overlap == "none") return absl::OkStatus();
    GG_ASSIGN_OR_RETURN(snapshot_,
                        context_.device->Allocate(turns_.fragment(0).count * sizeof(float)));
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(LocalSteps::BeginStep(step));
    GG_RETURN_IF_ERROR(outer_.Begin());
    if (turns_.Due(context_.steps_before + step + 1)) outer_.resting().BeforeUpdate();
    return absl::OkStatus();
  }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    outer_.resting().AfterUpdate();
    // The average with which a view begins ends a plain period, but is no outer step, and would
    // keep the later fragments from ever being due.
    const uint64_t before = outer_.enabled() || streams() ? context_.steps_before : 0;
    if (const std::optional<int> due = turns_.Due(before + step + 1)) {
      GG_RETURN_IF_ERROR(TakeTurn(*due));
    } else if (step < together_until()) {
      GG_RETURN_IF_ERROR(Average());
    }
    return Finish(step);
  }

  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(TakeMean());
    return LocalSteps::Settle();
  }

 private:
  bool streams() const { return turns_.count() > 1; }

  // Post-local SGD: before this step every step is averaged.
  uint64_t together_until() const {
    return static_cast<uint64_t>(context_.spec.local_from_epoch *
                                 static_cast<double>(context_.steps_per_epoch));
  }

  Flat Live(int fragment) { return turns_.fragment(fragment).Of(context_.arena->weights()); }

  absl::Status TakeTurn(int fragment) {
    GG_RETURN_IF_ERROR(TakeMean());
    // Never overlapped: a variance that is corrected by a difference may become negative.
    if (streams() && fragment + 1 == turns_.count() && !context_.arena->buffers().empty()) {
      GG_RETURN_IF_ERROR(Average(turns_.count()));
    }
    if (snapshot_ == nullptr) {
      GG_RETURN_IF_ERROR(Average(fragment));
      return StepOuter(fragment);
    }
    const ConstFlat live = Live(fragment);
    GG_RETURN_IF_ERROR(
        context_.device->Copy(*context_.stream, live, snapshot_->floats().subspan(0, live.size())));
    GG_RETURN_IF_ERROR(StartAverage({&live, 1}, fragment));
    under_way_ = fragment;
    return absl::OkStatus();
  }

  // Ends the average under way: x <- outer step(mean of the snapshots) + (x - snapshot).
  absl::Status TakeMean() {
    const std::optional<int> fragment = std::exchange(under_way_, std::nullopt);
    if (!fragment.has_value()) return absl::OkStatus();
    Device& device = *context_.device;
    Stream& stream = *context_.stream;
    const Flat live = Live(*fragment);
    const Flat snapshot = snapshot_->floats().subspan(0, live.size());
    const ConstFlat own = snapshot;
    GG_ASSIGN_OR_RETURN(const Flat mean, AwaitAverage(Deadline(), {&own, 1}, *fragment));
    const absl::Time start = context_.clock->Now();
    GG_RETURN_IF_ERROR(ReportDistanceOfPart(own, mean));
    GG_RETURN_IF_ERROR(device.Axpby(stream, 1, live, -1, snapshot));  // the progress since
    GG_RETURN_IF_ERROR(device.Copy(stream, mean, live));
    GG_RETURN_IF_ERROR(StepOuter(*fragment));
    GG_RETURN_IF_ERROR(device.Axpby(stream, 1, snapshot, 1, live));
    stats_.mixed += context_.clock->Now() - start;
    return absl::OkStatus();
  }

  absl::Status StepOuter(int fragment) {
    if (!outer_.enabled()) return absl::OkStatus();
    return outer_.Step(turns_.fragment(fragment), [&] { return NoteCommonPoint(fragment); });
  }

  const FragmentTurns turns_;
  OuterOptimizer outer_;
  std::unique_ptr<Buffer> snapshot_;  // of the fragment under way; null: averages are waited for
  std::optional<int> under_way_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeLocalSgd(ExchangeContext context) {
  const ExchangePlan plan = context.plan();
  ParamArena& arena = *context.arena;
  FragmentTurns turns(arena.size(), plan.fragments, plan.period);
  std::vector<LocalSteps::Lane> lanes(static_cast<size_t>(turns.count()));
  if (turns.count() == 1) {
    lanes[0].parts = PayloadParts(plan.payload, arena);
    lanes[0].parts.push_back(arena.buffers());
  } else {
    for (int f = 0; f < turns.count(); ++f)
      lanes[f].parts = {turns.fragment(f).Of(arena.weights())};
    if (!arena.buffers().empty())
      lanes.push_back({.parts = {arena.buffers()}, .has_weights = false});
  }
  auto strategy =
      std::make_unique<LocalSgd>(std::move(context), std::move(lanes), std::move(turns));
  GG_RETURN_IF_ERROR(strategy->Build());
  return strategy;
}

}  // namespace gg
