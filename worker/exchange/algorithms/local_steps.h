// SPDX-License-Identifier: Apache-2.0
//
// What the methods that train alone for some steps and average models now and then have in common
// (periodic-average, local-sgd, cocod): every gradient is applied where it was computed, and the average is
// a collective over all workers, waited for or not. Who does not answer within spec.collective_seconds ends
// the job, by name.
//
// With an encoding what travels is the difference to the mean before, which all have the bits of: rounding
// then costs a share of what the steps since have changed, not of the weights (docs/algorithms/encodings.md).
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_STEPS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_STEPS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "worker/exchange/average/needs_all.h"

namespace gg {

class LocalSteps : public NeedsAll {
 public:
  // `parts` of the arena are averaged; the weights come first.
  LocalSteps(ExchangeContext context, std::string name, std::vector<Flat> parts);
  // Once, before the first step. As Averager::Create.
  virtual absl::Status Build();

  absl::string_view name() const override { return name_; }
  absl::Status BeginStep(uint64_t step) override;
  absl::Status BlockNeeded(BlockIndex /*block*/) override { return absl::OkStatus(); }
  absl::Status GradientReady(BlockIndex block) override { return context_.update(block, step_); }

 protected:
  // Whether `step` is the last of a period.
  bool EndsPeriod(uint64_t step) const { return (step + 1) % period_ == 0; }
  // Puts the mean of all workers in the place of the parts, and waits for it.
  absl::Status Average();
  // The two halves of an average that other steps run between: `parts` are as long as those of the
  // constructor; `own` is what the average was begun with.
  absl::Status StartAverage(absl::Span<const ConstFlat> parts);
  absl::StatusOr<Flat> AwaitAverage(absl::Time deadline, absl::Span<const ConstFlat> own);
  // What EndStep ends with.
  absl::StatusOr<ExchangeStats> Finish(uint64_t step);

  const uint64_t period_;

 private:
  const std::string name_;
  const std::vector<Flat> parts_;
  uint64_t begun_ = 0;                  // step of the last average
  std::unique_ptr<Buffer> last_mean_;   // null: without encoding; the host reads it
  std::unique_ptr<Buffer> difference_;  // to it, that travels
  bool begins_equal_ = false;           // last_mean_ holds the model that all began with
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_STEPS_H_
