// SPDX-License-Identifier: Apache-2.0
//
// The built-in engine's steps in one view: samples from the feed and the ring, a network, an optimizer
// and the test set. Thread-safety: as Stepper.
#ifndef GOSSIPGRAD_WORKER_ENGINE_ENGINE_STEPPER_H_
#define GOSSIPGRAD_WORKER_ENGINE_ENGINE_STEPPER_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/bad_records.h"
#include "worker/data/dataset.h"
#include "worker/engine/evaluate.h"
#include "worker/nn/network.h"
#include "worker/optim/frozen_weights.h"
#include "worker/train/workload.h"

namespace gg {

// The best model that one worker has had at the end of an epoch, in host memory.
struct BestEpoch {
  uint64_t epoch = 0;  // 0: there is none yet
  Score score;         // on the whole test set
  model::Graph model;
};

// Borrowed parts must outlive the stepper.
struct EngineParts {
  Device* device = nullptr;
  Network* network = nullptr;             // trains this rank's samples of a step
  const FrozenWeights* frozen = nullptr;  // put back into the final model; may be null
  std::shared_ptr<const Dataset> train, test;
  std::shared_ptr<BadRecords> bad_records = nullptr;  // of the whole run; null: of this view
  std::function<void()> on_thread_start = nullptr;    // as in SampleLoaderOptions
  std::function<void()> on_finished = nullptr;
  std::optional<DataSpec> data = std::nullopt;  // in the place of the job's
  BestEpoch* best = nullptr;                    // of the whole run; null: the last model is kept
  // Returns the weights that the job has started from, or null if they are not to be had.
  std::function<std::shared_ptr<const model::Graph>()> starting_model = nullptr;
};

// As Workload::Plan.
absl::StatusOr<TrainingPlan> PlanEngine(const JobSpec& spec, const Dataset& train,
                                        const Dataset& test, const std::vector<int64_t>& samples);

absl::StatusOr<std::unique_ptr<Stepper>> MakeEngineStepper(EngineParts parts,
                                                           const StepperContext& context);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_ENGINE_STEPPER_H_
