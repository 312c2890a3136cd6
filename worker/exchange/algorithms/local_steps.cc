// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/local_steps.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/rule.h"

namespace gg {

LocalSteps::LocalSteps(ExchangeContext context, std::vector<Lane> lanes)
    : NeedsAll(std::move(context)),
      period_(static_cast<uint64_t>(context_.plan().period)),
      lanes_(std::move(lanes)) {}

// A variance that is put together from a difference may be rounded below zero.
size_t LocalSteps::PlainFloats(int lane) const {
  const Flat last = lanes_[lane].parts.back();
  return last.data() == context_.arena->buffers().data() ? last.size() : 0;
}

absl::Status LocalSteps::Build() {
  size_t floats = 0, largest = 0;
  std::vector<AverageLane> sizes;
  for (const Lane& lane : lanes_) {
    offsets_.push_back(floats);
    for (const Flat part : lane.parts) floats += part.size();
    sizes.push_back({.floats = floats - offsets_.back(),
                     .kinds = KindsOf(*context_.arena, {lane.parts.begin(), lane.parts.end()},
                                      /*differences=*/true)});
    largest = std::max(largest, sizes.back().floats);
  }
  GG_ASSIGN_OR_RETURN(averager_, Averager::Create(context_, sizes));
  GG_ASSIGN_OR_RETURN(const WireFormat format, ParseEncoding(context_.spec, context_.seed));
  if (format.encoding == Encoding::kFp32) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(last_mean_, context_.device->AllocateShared(floats * sizeof(float)));
  GG_ASSIGN_OR_RETURN(difference_, context_.device->Allocate(largest * sizeof(float)));
  return absl::OkStatus();
}

absl::Status LocalSteps::BeginStep(uint64_t step) {
  GG_RETURN_IF_ERROR(NeedsAll::BeginStep(step));
  if (last_mean_ == nullptr || std::exchange(begins_equal_, true)) return absl::OkStatus();
  // All begin with one model: the coordinator has compared its fingerprints.
  for (int lane = 0; lane < static_cast<int>(lanes_.size()); ++lane) {
    GG_RETURN_IF_ERROR(NoteCommonPoint(lane));
  }
  return absl::OkStatus();
}

absl::Status LocalSteps::NoteCommonPoint(int lane) {
  if (last_mean_ == nullptr) return absl::OkStatus();
  size_t at = offsets_[lane];
  for (const Flat live : lanes_[lane].parts) {
    GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, live,
                                             last_mean_->floats().subspan(at, live.size())));
    at += live.size();
  }
  return absl::OkStatus();
}

absl::Status LocalSteps::StartAverage(absl::Span<const ConstFlat> parts, int lane) {
  begun_ = step_;
  if (last_mean_ == nullptr) return averager_->Start(lane, step_, parts, stats_);
  size_t at = 0;
  for (const ConstFlat part : parts) at += part.size();
  if (const size_t plain = PlainFloats(lane); plain > 0) {
    GG_RETURN_IF_ERROR(context_.device->Fill(
        *context_.stream, 0, last_mean_->floats().subspan(offsets_[lane] + at - plain, plain)));
  }
  at = 0;
  for (const ConstFlat part : parts) {
    const Flat into = difference_->floats().subspan(at, part.size());
    const ConstFlat last = last_mean_->floats().subspan(offsets_[lane] + at, part.size());
    GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream, last, into));
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, 1, part, -1, into));
    at += part.size();
  }
  const ConstFlat difference = difference_->floats().subspan(0, at);
  return averager_->Start(lane, step_, {&difference, 1}, stats_);
}

absl::StatusOr<Flat> LocalSteps::AwaitAverage(absl::Time deadline, absl::Span<const ConstFlat> own,
                                              int lane) {
  absl::StatusOr<Flat> mean = averager_->Await(lane, deadline, stats_);
  if (mean.ok() && last_mean_ != nullptr) {
    const Flat last = last_mean_->floats().subspan(offsets_[lane], mean->size());
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, 1, *mean, 1, last));
    GG_RETURN_IF_ERROR(context_.stream->Synchronize());
    mean = last;
  }
  const absl::Status status = mean.ok() ? CheckMean(context_, *mean, own, "models") : mean.status();
  if (!status.ok())
    return Annotate(status, absl::StrCat(context_.spec.algorithm, " of step ", begun_));
  return mean;
}

absl::Status LocalSteps::ReportDistanceOfPart(ConstFlat own, ConstFlat mean) {
  return ReportDistance(
      own, mean.subspan(0, own.size()),
      static_cast<double>(own.size()) / static_cast<double>(context_.arena->size()));
}

absl::Status LocalSteps::Average(int lane) {
  const std::vector<ConstFlat> parts(lanes_[lane].parts.begin(), lanes_[lane].parts.end());
  GG_RETURN_IF_ERROR(StartAverage(parts, lane));
  GG_ASSIGN_OR_RETURN(const Flat mean, AwaitAverage(Deadline(), parts, lane));
  const absl::Time start = context_.clock->Now();
  if (lanes_[lane].has_weights) GG_RETURN_IF_ERROR(ReportDistanceOfPart(parts[0], mean));
  size_t at = 0;
  for (const Flat live : lanes_[lane].parts) {
    GG_RETURN_IF_ERROR(
        context_.device->Copy(*context_.stream, mean.subspan(at, live.size()), live));
    at += live.size();
  }
  stats_.mixed += context_.clock->Now() - start;
  return absl::OkStatus();
}

absl::StatusOr<ExchangeStats> LocalSteps::Finish(uint64_t step) {
  steps_done_ = step + 1;
  context_.group->Expire(Channel::kCollective, begun_ * kCollectivesPerStep);
  return std::exchange(stats_, ExchangeStats());
}

}  // namespace gg
