// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/coded_buckets.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "worker/exchange/coded/transfers.h"

namespace gg {
namespace {

// Buckets and chunks both go from the arena's end to its start, but have different bounds.
class CodedBuckets final : public BucketedAllReduce {
 public:
  CodedBuckets(ExchangeContext context, size_t floats, const std::set<int>& exact)
      : BucketedAllReduce(std::move(context), floats),
        transfers_(context_, context_.arena->gradients().first(floats), exact) {}

  absl::Status Build() { return MakeLanes({}); }

  absl::Status BeginStep(uint64_t step) override {
    awaited_ = 0;
    return BucketedAllReduce::BeginStep(step);
  }

  void Advance(size_t ready, size_t needed) override {
    const size_t first_ready = (buckets_ - std::min(ready, buckets_)) * bucket_floats_;
    while (failed_.ok() && started_ < collective_count() && BeginOf(started_) >= first_ready)
      failed_ = transfers_.Start(ChunkOf(started_++), step_);
    while (failed_.ok() && awaited_ < started_ &&
           (done_ < needed || transfers_.finished(ChunkOf(awaited_)))) {
      failed_ = transfers_.Await(ChunkOf(awaited_), stats_);
      done_ = buckets_ - (BeginOf(awaited_++) + bucket_floats_ - 1) / bucket_floats_;
    }
  }

  std::vector<CodedSquares> Squares() const override { return transfers_.Squares(); }

  void Abort(absl::Status why) override {
    transfers_.Abort(why);
    BucketedAllReduce::Abort(std::move(why));
  }

 private:
  size_t collective_count() const override { return transfers_.chunk_count(); }
  size_t ChunkOf(size_t turn) const { return transfers_.chunk_count() - 1 - turn; }
  size_t BeginOf(size_t turn) const { return transfers_.chunk(ChunkOf(turn)).begin; }

  CodedTransfers transfers_;
  size_t awaited_ = 0;  // Chunks of this step.
};

}  // namespace

absl::StatusOr<std::unique_ptr<BucketedAllReduce>> MakeCodedBuckets(ExchangeContext context,
                                                                    size_t floats,
                                                                    const std::set<int>& exact) {
  auto made = std::make_unique<CodedBuckets>(std::move(context), floats, exact);
  GG_RETURN_IF_ERROR(made->Build());
  return made;
}

}  // namespace gg
