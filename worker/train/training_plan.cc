// SPDX-License-Identifier: Apache-2.0
#include "worker/train/training_plan.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "worker/samples/deal.h"

namespace gg {
namespace {

std::string DescribeShape(const SampleShape& shape) {
  return absl::StrCat(shape.channels, " x ", shape.height, " x ", shape.width);
}

}  // namespace

absl::StatusOr<TrainingPlan> PlanTraining(const JobSpec& spec, const Dataset& train,
                                          const Dataset& test,
                                          const std::vector<int64_t>& batches) {
  if (batches.empty() || *std::min_element(batches.begin(), batches.end()) < 1) {
    return absl::InvalidArgumentError("every worker needs a batch of at least one sample");
  }
  if (train.size() < static_cast<int64_t>(batches.size())) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the training set has ", train.size(), " samples for ", batches.size(),
        " workers: every worker needs at least one; lower spec.workers or use more data"));
  }
  if (test.size() < 1) return absl::InvalidArgumentError("the test set is empty");
  if (train.shape != test.shape) {
    return absl::InvalidArgumentError(absl::StrCat(
        "training samples are of shape ", DescribeShape(train.shape), ", test samples of shape ",
        DescribeShape(test.shape), " in ", spec.data.path, ": both sets must have the same"));
  }
  TrainingPlan plan;
  plan.steps_per_epoch = static_cast<uint64_t>(StepsFor(train.size(), batches));
  plan.total_steps = plan.steps_per_epoch * static_cast<uint64_t>(spec.train.epochs);
  if (spec.train.max_steps > 0) {
    plan.total_steps = std::min(plan.total_steps, static_cast<uint64_t>(spec.train.max_steps));
  }
  if (plan.total_steps == 0)
    return absl::InvalidArgumentError("the job has no steps: spec.train.epochs is 0");
  return plan;
}

}  // namespace gg
