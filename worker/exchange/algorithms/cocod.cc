// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/cocod.h"

#include <utility>
#include <vector>

#include "core/status.h"
#include "worker/exchange/algorithms/local_steps.h"

namespace gg {
namespace {

class Cocod final : public LocalSteps {
 public:
  using LocalSteps::LocalSteps;

  absl::Status Build() override {
    GG_RETURN_IF_ERROR(LocalSteps::Build());
    GG_ASSIGN_OR_RETURN(snapshot_,
                        context_.device->Allocate(context_.arena->size() * sizeof(float)));
    return absl::OkStatus();
  }

  absl::Status BeginStep(uint64_t step) override {
    GG_RETURN_IF_ERROR(LocalSteps::BeginStep(step));
    if (step % period_ != 0) return absl::OkStatus();
    GG_RETURN_IF_ERROR(TakeMean(Deadline()));
    const Flat start = Snapshot();
    GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, context_.arena->weights(), start));
    const ConstFlat part = start;
    return StartAverage({&part, 1});
  }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override { return Finish(step); }

  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    // The mean of the models does not change by it, but the distance does: everybody ends the run as
    // if another period were to begin.
    GG_RETURN_IF_ERROR(TakeMean(deadline));
    return LocalSteps::AverageReplicas(deadline);
  }

 private:
  Flat Snapshot() { return snapshot_->floats().subspan(0, context_.arena->size()); }

  // x <- mean + (x - start): the mean of where the period began, and what we did in it.
  absl::Status TakeMean(absl::Time deadline) {
    if (!averager_->busy(0)) return absl::OkStatus();
    const ConstFlat began = Snapshot();
    GG_ASSIGN_OR_RETURN(const Flat mean, AwaitAverage(deadline, {&began, 1}));
    const absl::Time start = context_.clock->Now();
    GG_RETURN_IF_ERROR(ReportDistance(began, mean));
    GG_RETURN_IF_ERROR(context_.device->AddDifference(*context_.stream, 1, mean, Snapshot(),
                                                      context_.arena->weights()));
    stats_.mixed += context_.clock->Now() - start;
    return absl::OkStatus();
  }

  std::unique_ptr<Buffer> snapshot_;  // our model when the period began
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeCocod(ExchangeContext context) {
  std::vector<Flat> parts = {context.arena->weights()};
  auto strategy = std::make_unique<Cocod>(std::move(context), std::move(parts));
  GG_RETURN_IF_ERROR(strategy->Build());
  return strategy;
}

}  // namespace gg
