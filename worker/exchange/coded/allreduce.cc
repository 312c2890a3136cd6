// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/coded/allreduce.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/average/needs_all.h"
#include "worker/exchange/coded/transfers.h"
#include "worker/exchange/collective_numbers.h"

namespace gg {
namespace {

class CodedAllReduce final : public NeedsAll {
 public:
  CodedAllReduce(ExchangeContext context, std::unique_ptr<Buffer> mean)
      : NeedsAll(std::move(context)),
        mean_(std::move(mean)),
        transfers_(context_, mean_->floats().first(arena_.size())) {}

  absl::Status BeginStep(uint64_t step) override {
    is_ready_.assign(static_cast<size_t>(arena_.block_count()), false);
    first_missing_ = 0;
    started_ = 0;
    return NeedsAll::BeginStep(step);
  }

  absl::Status BlockNeeded(BlockIndex /*block*/) override { return absl::OkStatus(); }

  absl::Status GradientReady(BlockIndex block) override {
    is_ready_[block] = true;
    while (first_missing_ < arena_.block_count() && is_ready_[first_missing_]) ++first_missing_;
    const size_t ready =
        first_missing_ < arena_.block_count() ? arena_.block(first_missing_).offset : arena_.size();
    for (; started_ < transfers_.chunk_count(); ++started_) {
      const CodedChunk& chunk = transfers_.chunk(started_);
      if (chunk.end > ready) break;
      const size_t count = chunk.end - chunk.begin;
      GG_RETURN_IF_ERROR(context_.device->Copy(*context_.stream,
                                               arena_.gradients().subspan(chunk.begin, count),
                                               mean_->floats().subspan(chunk.begin, count)));
      GG_RETURN_IF_ERROR(transfers_.Start(started_, step_));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    steps_done_ = step + 1;
    GG_RETURN_IF_ERROR(Annotate(TakeMean(), absl::StrCat("allreduce of step ", step)));
    GG_RETURN_IF_ERROR(UpdateAll());
    context_.group->Expire(Channel::kCollective, step * kCollectivesPerStep);
    return std::exchange(stats_, ExchangeStats());
  }

  void Abort(absl::Status why) override {
    transfers_.Abort(why);
    average_.Abort(why);
  }

 private:
  absl::Status TakeMean() {
    for (size_t chunk = 0; chunk < started_; ++chunk)
      GG_RETURN_IF_ERROR(transfers_.Await(chunk, stats_));
    squares_ = transfers_.Squares();
    const ConstFlat mean = mean_->floats().first(arena_.size());
    const ConstFlat own = arena_.gradients();
    if (!std::ranges::all_of(squares_,
                             [](const CodedSquares& of) { return std::isfinite(of.mean); }))
      GG_RETURN_IF_ERROR(CheckMean(context_, mean, {&own, 1}, "gradients"));
    return context_.device->Copy(*context_.stream, mean, arena_.gradients());
  }

  absl::Status UpdateAll() {
    auto tensor = squares_.begin();
    for (BlockIndex block = 0; block < arena_.block_count(); ++block) {
      CodedSquares sum;
      for (size_t i = 0; i < arena_.block(block).tensors.size(); ++i, ++tensor) {
        sum.mean += tensor->mean;
        sum.noise += tensor->noise;
      }
      if (context_.set_noise_share != nullptr)
        context_.set_noise_share(sum.mean > 0 ? sum.noise / sum.mean : 0);
      GG_RETURN_IF_ERROR(context_.update(block, step_));
    }
    return absl::OkStatus();
  }

  ParamArena& arena_ = *context_.arena;
  const std::unique_ptr<Buffer> mean_;
  CodedTransfers transfers_;
  std::vector<CodedSquares> squares_;  // By tensor.
  std::vector<bool> is_ready_;         // By block.
  BlockIndex first_missing_ = 0;
  size_t started_ = 0;  // Chunks.
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeCodedAllReduce(ExchangeContext context) {
  GG_ASSIGN_OR_RETURN(auto mean,
                      context.device->AllocateShared(context.arena->size() * sizeof(float)));
  return std::make_unique<CodedAllReduce>(std::move(context), std::move(mean));
}

}  // namespace gg
