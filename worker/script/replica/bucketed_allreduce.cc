// SPDX-License-Identifier: Apache-2.0
#include "worker/script/replica/bucketed_allreduce.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

constexpr int kBucketLanes = 4;
constexpr size_t kMinBucketFloats = 1 << 16, kMaxBucketFloats = 1 << 22;
constexpr size_t kWantedBuckets = 16;  // the last one is not hidden behind the backward pass

size_t BucketFloats(size_t floats) {
  const size_t most = std::clamp(floats / kWantedBuckets, kMinBucketFloats, kMaxBucketFloats);
  return (floats / (floats / most + 1) / kWideBlock + 1) * kWideBlock;
}

int LaneOf(size_t bucket) {
  return static_cast<int>(bucket % kBucketLanes);
}

// Sends each bucket through a collective, in an encoding of worker/wire.
class WireBuckets final : public BucketedAllReduce {
 public:
  WireBuckets(ExchangeContext context, size_t floats)
      : BucketedAllReduce(std::move(context), floats) {}

  absl::Status Build() {
    return MakeLanes(std::vector<AverageLane>(kBucketLanes, {.floats = bucket_floats_}));
  }

  void Advance(size_t ready, size_t needed) override {
    const absl::Duration mixed = stats_.mixed;
    while (failed_.ok()) {
      if (started_ < std::min({ready, buckets_, done_ + kBucketLanes})) {
        failed_ = Start(LaneOf(started_), started_, Bucket(started_));
        ++started_;
      } else if (done_ < started_ && (done_ < needed || averager_->finished(LaneOf(done_)))) {
        failed_ = Finish(LaneOf(done_), Bucket(done_));
        ++done_;
      } else {
        break;
      }
    }
    if (needed == 0) stats_.mixed = mixed;  // the backward pass has gone on meanwhile
  }

 private:
  Flat Bucket(size_t index) const {
    return context_.arena->gradients().first(floats_).subspan(
        (buckets_ - 1 - index) * bucket_floats_, bucket_floats_);
  }

  absl::Status Start(int lane, size_t number, ConstFlat gradients) {
    const bool exact = context_.spec.encoding == "fp32";
    averager_->Assign(lane, number, exact ? BlockKinds() : KindsOf(*context_.arena, {gradients}));
    return averager_->Start(lane, step_, {&gradients, 1}, stats_);
  }
};

}  // namespace

BucketedAllReduce::BucketedAllReduce(ExchangeContext context, size_t floats)
    : NeedsAll(std::move(context)),
      floats_(floats),
      bucket_floats_(BucketFloats(floats)),
      buckets_((floats + bucket_floats_ - 1) / bucket_floats_) {}

absl::StatusOr<std::unique_ptr<BucketedAllReduce>> BucketedAllReduce::Create(
    ExchangeContext context, size_t floats) {
  auto made = std::make_unique<WireBuckets>(std::move(context), floats);
  GG_RETURN_IF_ERROR(made->Build());
  return made;
}

absl::Status BucketedAllReduce::MakeLanes(std::vector<AverageLane> lanes) {
  rest_lane_ = static_cast<int>(lanes.size());
  lanes.push_back({.floats = context_.arena->size() - floats_, .exact = true});
  GG_ASSIGN_OR_RETURN(averager_, Averager::Create(context_, lanes));
  return absl::OkStatus();
}

absl::Status BucketedAllReduce::BeginStep(uint64_t step) {
  started_ = done_ = 0;
  return NeedsAll::BeginStep(step);
}

absl::Status BucketedAllReduce::Finish(int lane, Flat gradients) {
  GG_ASSIGN_OR_RETURN(const Flat mean, averager_->Await(lane, Deadline(), stats_));
  std::ranges::copy(mean.first(gradients.size()), gradients.begin());
  return absl::OkStatus();
}

absl::Status BucketedAllReduce::GradientReady(BlockIndex block) {
  const Flat rest = context_.arena->gradients().subspan(floats_);
  const ConstFlat sent = rest;
  averager_->Assign(rest_lane_, collective_count(), {});
  if (failed_.ok()) failed_ = averager_->Start(rest_lane_, step_, {&sent, 1}, stats_);
  Advance(buckets_, buckets_);
  if (failed_.ok()) failed_ = Finish(rest_lane_, rest);
  GG_RETURN_IF_ERROR(Annotate(failed_, absl::StrCat("allreduce of step ", step_)));
  return context_.update(block, step_);
}

absl::StatusOr<ExchangeStats> BucketedAllReduce::EndStep(uint64_t step) {
  steps_done_ = step + 1;
  context_.group->Expire(Channel::kCollective, step * kCollectivesPerStep);
  return std::exchange(stats_, ExchangeStats());
}

}  // namespace gg
