// SPDX-License-Identifier: Apache-2.0
//
// When checkpoints are made: a function of the step, so that all workers of a job make the same ones without a word.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_TRAIN_CHECKPOINT_DUE_H_
#define GOSSIPGRAD_WORKER_TRAIN_CHECKPOINT_DUE_H_

#include <algorithm>
#include <cstdint>

#include "core/spec/job_spec.h"
#include "worker/train/training_plan.h"

namespace gg {

// `finished`: steps of the run, above 0. After the last one there is one too, for those who want to train on.
inline bool CheckpointDue(const CheckpointSpec& spec, const TrainingPlan& plan, uint64_t finished) {
  if (spec.folder.empty()) return false;
  const auto every_steps = static_cast<uint64_t>(spec.every_steps);
  const auto every_epochs = static_cast<uint64_t>(spec.every_epochs);
  if (every_steps == 0 && every_epochs == 0) return false;
  return finished == plan.total_steps || (every_steps > 0 && finished % every_steps == 0) ||
         (every_epochs > 0 &&
          finished == plan.BeginOf(plan.EpochOf(finished) / every_epochs * every_epochs));
}

// Returns the position of the next one after `finished` steps, or else that of the run's end.
inline uint64_t NextCheckpointOrEnd(const CheckpointSpec& spec, const TrainingPlan& plan,
                                    uint64_t finished) {
  uint64_t next = plan.total_steps;
  if (const auto every = static_cast<uint64_t>(spec.every_steps); every > 0)
    next = std::min(next, (finished / every + 1) * every);
  if (const auto every = static_cast<uint64_t>(spec.every_epochs); every > 0)
    next = std::min(next, plan.BeginOf((plan.EpochOf(finished) / every + 1) * every));
  return std::max(next, finished);
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_CHECKPOINT_DUE_H_
