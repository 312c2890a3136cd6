// SPDX-License-Identifier: Apache-2.0
//
// allreduce for an arena of one block whose gradients arrive in buckets of equal size, the last
// bucket first, while the backward pass continues. A few buffers serve all of them. Values that are
// not finite spread to all workers, as a loss scaler expects.
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_BUCKETED_ALLREDUCE_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_BUCKETED_ALLREDUCE_H_

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "worker/exchange/average/needs_all.h"
#include "worker/exchange/coded/mean.h"

namespace gg {

class BucketedAllReduce : public NeedsAll {
 public:
  // The buckets cover the first `floats` gradients. The rest follows in fp32, at GradientReady.
  // coded_buckets.h serves the coded encodings.
  static absl::StatusOr<std::unique_ptr<BucketedAllReduce>> Create(ExchangeContext context,
                                                                   size_t floats);

  size_t bucket_floats() const { return bucket_floats_; }
  // Of this step's buckets, those whose gradients are their mean. All after a failure, which
  // GradientReady returns.
  size_t done() const { return failed_.ok() ? done_ : buckets_; }
  // `ready` buckets are filled. Waits until `needed` of them are done.
  virtual void Advance(size_t ready, size_t needed) = 0;
  // Returns the noise in each weight's gradient during the update, if the encoding measures it.
  virtual std::vector<CodedSquares> Squares() const { return {}; }

  absl::Status BeginStep(uint64_t step) override;
  absl::Status BlockNeeded(BlockIndex /*block*/) override { return absl::OkStatus(); }
  absl::Status GradientReady(BlockIndex block) override;
  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override;

 protected:
  BucketedAllReduce(ExchangeContext context, size_t floats);
  // Creates the averager, with these lanes and then one for the rest.
  absl::Status MakeLanes(std::vector<AverageLane> lanes);
  // Returns how many numbers of collectives the buckets take in a step.
  virtual size_t collective_count() const { return buckets_; }
  absl::Status Finish(int lane, Flat gradients);

  const size_t floats_, bucket_floats_, buckets_;
  size_t started_ = 0;  // The subclass's collectives of this step.
  size_t done_ = 0;
  absl::Status failed_;

 private:
  int rest_lane_ = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_BUCKETED_ALLREDUCE_H_
