// SPDX-License-Identifier: Apache-2.0
//
// The built-in engine around a network and data that a test owns.
// Thread-safety: as Workload.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_BORROWED_ENGINE_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_BORROWED_ENGINE_H_

#include <memory>
#include <utility>
#include <vector>

#include "worker/engine/engine_stepper.h"

namespace gg {

class BorrowedEngine final : public Workload {
 public:
  BorrowedEngine(JobSpec spec, Device& device, Network& network,
                 std::shared_ptr<const Dataset> train, std::shared_ptr<const Dataset> test)
      : spec_(std::move(spec)),
        parts_{.device = &device,
               .network = &network,
               .train = std::move(train),
               .test = std::move(test)} {}

  Device& device() override { return *parts_.device; }
  ParamArena& arena() override { return parts_.network->arena(); }
  Stream& stream() override { return parts_.network->stream(); }
  int64_t samples() const override { return parts_.train->size(); }
  int64_t batch_size() const override { return parts_.network->full_batch_size(); }
  ShareRule share_rule() const override { return {.least_batch = 1}; }
  absl::Status TakeShare(int64_t samples) override { return parts_.network->SetBatchSize(samples); }
  WorkloadFacts facts() const override { return {}; }
  absl::StatusOr<TrainingPlan> Plan(const std::vector<int64_t>& samples) const override {
    return PlanEngine(spec_, *parts_.train, *parts_.test, samples);
  }
  absl::StatusOr<std::unique_ptr<Stepper>> MakeStepper(const StepperContext& context) override {
    return MakeEngineStepper(parts_, context);
  }

 private:
  const JobSpec spec_;
  const EngineParts parts_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_BORROWED_ENGINE_H_
