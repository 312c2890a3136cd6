// SPDX-License-Identifier: Apache-2.0
#include "worker/optim/rules.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {

absl::Status RuleParts::AllocateState(int vectors) {
  if (keep_state && arena->state_count() == vectors) return absl::OkStatus();
  return arena->AllocateState(*device, vectors);
}

absl::Status Rule::Update(BlockIndex block, uint64_t step, double rate) {
  ParamArena& arena = *parts_.arena;
  if (block < 0 || block >= arena.block_count()) {
    return absl::InvalidArgumentError(
        absl::StrCat("block ", block, " is outside 0 .. ", arena.block_count() - 1));
  }
  return ApplyWithin(arena.block(block).offset, arena.block(block).count, step, rate);
}

absl::Status Rule::ApplyWithin(size_t offset, size_t count, uint64_t step, double rate) {
  // An infinite rate would write NaN into the gaps as well.
  if (!std::isfinite(rate)) {
    return absl::InvalidArgumentError(
        absl::StrCat("learning rate is ", rate, ": check learning_rate of the job"));
  }
  return ForEachWithin(offset, count, [&](const ParamRange& piece) -> absl::Status {
    if (parts_.gate != nullptr) {
      GG_RETURN_IF_ERROR(
          device().AnyNonZero(stream(), Gradients(piece), parts_.gate->floats().data()));
    }
    return Apply(piece, step, rate * piece.rate_factor);
  });
}

absl::Status Rule::ForEachWithin(size_t offset, size_t count,
                                 absl::FunctionRef<absl::Status(const ParamRange&)> visit) const {
  const size_t end = offset + count;
  auto range =
      std::partition_point(parts_.ranges.begin(), parts_.ranges.end(),
                           [offset](const ParamRange& r) { return r.offset + r.count <= offset; });
  for (; range != parts_.ranges.end() && range->offset < end; ++range) {
    // A rate of 0 is not enough: momentum from before a resume would still move the weights.
    if (range->rate_factor == 0) continue;
    ParamRange piece = *range;
    piece.offset = std::max(range->offset, offset);
    piece.count = std::min(range->offset + range->count, end) - piece.offset;
    GG_RETURN_IF_ERROR(visit(piece));
  }
  return absl::OkStatus();
}

ElementwiseRule::ElementwiseRule(RuleParts parts) : Rule(std::move(parts)) {
  parts_.ranges = Joined(parts_.ranges);
}

absl::Status ElementwiseRule::CheckRange(size_t offset, size_t count) const {
  const size_t size = parts_.arena->size();
  if (offset > size || count > size - offset) {
    return absl::InvalidArgumentError(
        absl::StrCat("floats ", offset, " .. ", offset + count, " are outside 0 .. ", size));
  }
  return absl::OkStatus();
}

absl::Status ElementwiseRule::UpdateRange(size_t offset, size_t count, uint64_t step, double rate) {
  GG_RETURN_IF_ERROR(CheckRange(offset, count));
  return ApplyWithin(offset, count, step, rate);
}

absl::Status ElementwiseRule::TakeBackLookAhead(size_t offset, double rate, Flat point) {
  GG_RETURN_IF_ERROR(CheckRange(offset, point.size()));
  if (!LooksAhead()) return absl::OkStatus();
  return ForEachWithin(offset, point.size(), [&](const ParamRange& piece) {
    const float factor = static_cast<float>(LookAhead(rate * piece.rate_factor));
    return device().Axpby(stream(), factor, State(0, piece), 1,
                          point.subspan(piece.offset - offset, piece.count));
  });
}

absl::Status LayerwiseRule::UpdateRange(size_t /*offset*/, size_t /*count*/, uint64_t /*step*/,
                                        double /*rate*/) {
  return absl::InvalidArgumentError(absl::StrCat(
      "optimizer ", spec().name,
      " needs the norms of whole layers, and this exchange updates pieces of them: use exchange "
      "algorithm allreduce-layerwise, or another optimizer"));
}

absl::StatusOr<double> LayerwiseRule::Norm(ConstFlat values) {
  GG_ASSIGN_OR_RETURN(const double squared, device().SquaredNorm(stream(), values));
  return std::sqrt(squared);
}

size_t LayerwiseRule::LargestRange() const {
  size_t largest = 0;
  for (const ParamRange& range : parts_.ranges) largest = std::max(largest, range.count);
  return largest;
}

AdamParams Rule::AdamParamsOf(const ParamRange& range, uint64_t step, double rate,
                              bool decoupled_decay) const {
  return {.learning_rate = rate,
          .beta1 = spec().beta1,
          .beta2 = spec().beta2,
          .epsilon = spec().epsilon,
          .weight_decay = range.weight_decay,
          .step = step + 1,  // counted from 1
          .decoupled_decay = decoupled_decay,
          .gate = gate()};
}

}  // namespace gg
