// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/norm.h"

#include <array>
#include <cmath>

#include "core/status.h"
#include "kernels/clones.h"
#include "worker/arena/lazy_device.h"

namespace gg {
namespace {

// Sixteen sums side by side, so that the compiler need not change an order to make vector code.
GG_VECTOR_CLONES double SquaredSum(const float* values, size_t count) {
  constexpr size_t kLanes = 16;
  std::array<double, kLanes> lanes{};
  size_t i = 0;
  for (; i + kLanes <= count; i += kLanes) {
    for (size_t k = 0; k < kLanes; ++k) {
      const double value = values[i + k];
      lanes[k] += value * value;
    }
  }
  double sum = 0;
  for (; i < count; ++i) sum += double{values[i]} * double{values[i]};
  for (const double lane : lanes) sum += lane;
  return sum;
}

}  // namespace

double NormOf(absl::Span<const ConstFlat> parts) {
  double sum = 0;
  for (const ConstFlat part : parts) sum += SquaredSum(part.data(), part.size());
  return std::sqrt(sum);
}

absl::StatusOr<double> NormOf(Device& device, Stream& stream, absl::Span<const ConstFlat> parts) {
  for (const ConstFlat part : parts) GG_RETURN_IF_ERROR(MakeCurrent(device, part));
  if (device.uses_host_memory()) return NormOf(parts);
  double sum = 0;
  for (const ConstFlat part : parts) {
    GG_ASSIGN_OR_RETURN(const double squared, device.SquaredNorm(stream, part));
    sum += squared;
  }
  return std::sqrt(sum);
}

}  // namespace gg
