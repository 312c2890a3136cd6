// SPDX-License-Identifier: Apache-2.0
//
// What the methods that train alone for some steps and average models now and then have in common
// (periodic-average, local-sgd, cocod): every gradient is applied where it was computed, and the average is
// a collective over all workers, waited for or not. If one is silent for spec.collective_seconds,
// the step fails with its name, and the job regroups.
//
// With an encoding what travels is the difference to the mean before, which all have the bits of: rounding
// then costs a share of what the steps since have changed, not of the weights (worker/wire/README.md).
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_STEPS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_STEPS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "worker/exchange/average/needs_all.h"

namespace gg {

class LocalSteps : public NeedsAll {
 public:
  // Parts of the arena that are averaged together; weights, if any, come first.
  struct Lane {
    std::vector<Flat> parts;
    bool has_weights = true;
  };

  LocalSteps(ExchangeContext context, std::vector<Lane> lanes);
  LocalSteps(ExchangeContext context, std::vector<Flat> parts)
      : LocalSteps(std::move(context), std::vector<Lane>{{std::move(parts)}}) {}
  // Once, before the first step. As Averager::Create.
  virtual absl::Status Build();

  absl::Status BeginStep(uint64_t step) override;
  absl::Status BlockNeeded(BlockIndex /*block*/) override { return absl::OkStatus(); }
  absl::Status GradientReady(BlockIndex block) override { return context_.update(block, step_); }

 protected:
  // Whether `step` is the last of a period.
  bool EndsPeriod(uint64_t step) const { return (step + 1) % period_ == 0; }
  // Puts the mean of all workers in the place of the lane's parts, and waits for it.
  absl::Status Average(int lane = 0);
  // The two halves of an average that other steps run between: `parts` are as long as those of the
  // lane; `own` is what the average was begun with.
  absl::Status StartAverage(absl::Span<const ConstFlat> parts, int lane = 0);
  absl::StatusOr<Flat> AwaitAverage(absl::Time deadline, absl::Span<const ConstFlat> own,
                                    int lane = 0);
  // The lane's parts hold the same bits on all workers: the next difference that travels is to them.
  absl::Status NoteCommonPoint(int lane);
  // Tells how far `own`, some of the weights, is from its mean.
  absl::Status ReportDistanceOfPart(ConstFlat own, ConstFlat mean);
  // What EndStep ends with.
  absl::StatusOr<ExchangeStats> Finish(uint64_t step);

  const uint64_t period_;

 private:
  // Of the lane's floats, how many at the end travel as values instead of differences.
  size_t PlainFloats(int lane) const;

  const std::vector<Lane> lanes_;
  std::vector<size_t> offsets_;         // by lane, in last_mean_
  uint64_t begun_ = 0;                  // step of the last average
  std::unique_ptr<Buffer> last_mean_;   // null: without encoding; the host reads it
  std::unique_ptr<Buffer> difference_;  // to it, that travels
  bool begins_equal_ = false;           // last_mean_ holds the model that all began with
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_ALGORITHMS_LOCAL_STEPS_H_
