// SPDX-License-Identifier: Apache-2.0
#include "worker/train/training_plan.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "worker/samples/deal.h"

namespace gg {

absl::StatusOr<TrainingPlan> PlanTraining(const TrainSpec& spec, int64_t samples,
                                          const std::vector<int64_t>& batches) {
  if (batches.empty() || *std::min_element(batches.begin(), batches.end()) < 1) {
    return absl::InvalidArgumentError("every worker needs a batch of at least one sample");
  }
  if (samples < static_cast<int64_t>(batches.size())) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the training set has ", samples, " samples for ", batches.size(),
        " workers: every worker needs at least one; lower spec.workers or use more data"));
  }
  TrainingPlan plan;
  plan.steps_per_epoch = static_cast<uint64_t>(StepsFor(samples, batches));
  plan.total_steps = plan.steps_per_epoch * static_cast<uint64_t>(spec.epochs);
  if (spec.max_steps > 0) {
    plan.total_steps = std::min(plan.total_steps, static_cast<uint64_t>(spec.max_steps));
  }
  if (plan.total_steps == 0)
    return absl::InvalidArgumentError("the job has no steps: spec.train.epochs is 0");
  return plan;
}

}  // namespace gg
