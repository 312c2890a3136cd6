// SPDX-License-Identifier: Apache-2.0
//
// How many steps a job has for the workers that it has, and whether it can run on them at all.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_TRAIN_TRAINING_PLAN_H_
#define GOSSIPGRAD_WORKER_TRAIN_TRAINING_PLAN_H_

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/spec/job_spec.h"

namespace gg {

// How long the slowest worker may be silent at the end of a run, where it may still be evaluating.
inline constexpr absl::Duration kFinalTimeout = absl::Seconds(120);

// Steps are positions: step s is the s-th of a run that always had the present workers.
struct TrainingPlan {
  uint64_t steps_per_epoch = 0;
  uint64_t total_steps = 0;
  std::string note = "";    // for people: what a later view does otherwise than the job says
  bool regression = false;  // no sample is correct or wrong
  bool saves_last = false;  // the workload has work to do before the last checkpoint
  // Where epochs differ in length: the position after each. `steps_per_epoch` is then their mean.
  std::vector<uint64_t> ends = {};

  // The first position of an epoch, from 0. After the last one it is at least `total_steps`.
  uint64_t BeginOf(uint64_t epoch) const {
    if (ends.empty() || epoch == 0) return epoch * steps_per_epoch;
    return ends[std::min<uint64_t>(epoch, ends.size()) - 1];
  }
  // The whole epochs before a position.
  uint64_t EpochOf(uint64_t step) const {
    if (ends.empty()) return step / steps_per_epoch;
    return static_cast<uint64_t>(std::ranges::upper_bound(ends, step) - ends.begin());
  }
  double EpochsAt(uint64_t step) const {
    if (ends.empty()) return static_cast<double>(step) / static_cast<double>(steps_per_epoch);
    const uint64_t epoch = EpochOf(step), begin = BeginOf(epoch);
    const auto length = static_cast<double>(BeginOf(epoch + 1) - begin);
    return static_cast<double>(epoch) +
           (length > 0 ? static_cast<double>(step - begin) / length : 0);
  }
};

// `batches`: of each worker, by rank. kInvalidArgument: the job cannot run on so many workers or samples; the message says what to
// change.
absl::StatusOr<TrainingPlan> PlanTraining(const TrainSpec& spec, int64_t samples,
                                          const std::vector<int64_t>& batches);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_TRAINING_PLAN_H_
