// SPDX-License-Identifier: Apache-2.0
#include "worker/train/explosion.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>

#include "absl/status/statusor.h"
#include "absl/strings/str_format.h"
#include "core/status.h"
#include "kernels/host_view.h"

namespace gg {
namespace {

// Returns the peaks that are above `floor`, by the names of their tensors. Norms bound the peaks,
// so an ordinary model takes one pass and never leaves its device.
absl::StatusOr<ParamArena::Peaks> PeaksAbove(double floor, Device& device, Stream& stream,
                                             ParamArena& arena) {
  ParamArena::Peaks peaks;
  GG_ASSIGN_OR_RETURN(const double whole, device.SquaredNorm(stream, arena.weights()));
  if (whole <= floor * floor) return peaks;
  for (BlockIndex block = 0; block < arena.block_count(); ++block) {
    for (const TensorInfo& tensor : arena.block(block).tensors) {
      GG_ASSIGN_OR_RETURN(const double squared, device.SquaredNorm(stream, arena.weights(tensor)));
      if (squared <= floor * floor || std::isnan(squared)) continue;
      GG_ASSIGN_OR_RETURN(const HostView view, HostView::Of(device, stream, arena.weights(tensor)));
      const float peak = std::abs(std::ranges::max(view.values()));
      if (peak > floor && std::isfinite(peak)) peaks[tensor.name] = peak;
    }
  }
  return peaks;
}

}  // namespace

// By bits and without a branch per value, so that the compiler makes vector code of it.
bool AllWithinMaxPeak(ConstFlat values) {
  constexpr int32_t kMagnitude = 0x7FFFFFFF;
  constexpr auto kLimit = std::bit_cast<int32_t>(kMaxPeak);
  uint32_t beyond = 0;
  for (const float value : values) {
    beyond |= static_cast<uint32_t>((std::bit_cast<int32_t>(value) & kMagnitude) > kLimit);
  }
  return beyond == 0;
}

absl::Status NoteStartPeaks(Device& device, Stream& stream, ParamArena& arena) {
  if (arena.start_peaks().has_value()) return absl::OkStatus();
  // A lower peak does not raise its tensor's limit.
  GG_ASSIGN_OR_RETURN(arena.start_peaks(),
                      PeaksAbove(kMaxPeak / kMaxPeakGrowth, device, stream, arena));
  return absl::OkStatus();
}

absl::Status CheckNotExploded(Device& device, Stream& stream, ParamArena& arena) {
  const std::optional<ParamArena::Peaks>& start = arena.start_peaks();
  if (!start.has_value()) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(const ParamArena::Peaks peaks, PeaksAbove(kMaxPeak, device, stream, arena));
  for (const auto& [name, peak] : peaks) {
    const auto began = start->find(name);
    if (began != start->end() && peak / kMaxPeakGrowth <= began->second) continue;
    return DivergedError(absl::StrFormat(
        "the weights have exploded, to %.2g in %s: training has diverged; lower "
        "spec.learning_rate.base (half of it is a good first try), add "
        "spec.learning_rate.warmup_epochs, or check spec.data.mean and spec.data.stddev",
        peak, name));
  }
  return absl::OkStatus();
}

}  // namespace gg
