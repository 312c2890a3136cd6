// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/reduction.h"

#include <nccl.h>

#include <algorithm>
#include <cstdint>
#include <type_traits>

#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {
namespace {

// Calls `action` with a value of the stored type, and one of the type to compute in.
template <typename Action>
auto WithType(int type, Action action) {
  switch (type) {
    case ncclInt8:
      return action(int8_t{}, int64_t{});
    case ncclUint8:
      return action(uint8_t{}, int64_t{});
    case ncclInt32:
      return action(int32_t{}, int64_t{});
    case ncclInt64:
      return action(int64_t{}, int64_t{});
    case ncclFloat16:
      return action(__half{}, float{});
    case ncclBfloat16:
      return action(__nv_bfloat16{}, float{});
    case ncclFloat32:
      return action(float{}, float{});
    case ncclFloat64:
      return action(double{}, double{});
    default:
      Fail("gap", "NCCL's type " + std::to_string(type) + " is not implemented");
  }
}

template <typename Wide>
Wide Combine(int operation, Wide a, Wide b) {
  if (operation == ncclProd) return a * b;
  if (operation == ncclMax) return std::max(a, b);
  if (operation == ncclMin) return std::min(a, b);
  return a + b;
}

template <typename Stored, typename Wide>
std::string ReduceAs(const std::vector<std::string>& parts, Reduction reduction) {
  // As in NCCL, a mean divides floats before their sum, and integers after it.
  const Wide divisor = reduction.operation == ncclAvg ? parts.size() : 1;
  const Wide factor = std::is_integral_v<Wide> ? 1 : reduction.factor / divisor;
  std::string result = parts.front();
  auto* totals = reinterpret_cast<Stored*>(result.data());
  for (size_t i = 0; i < result.size() / sizeof(Stored); ++i) {
    totals[i] = static_cast<Wide>(totals[i]) * factor;
    for (size_t rank = 1; rank < parts.size(); ++rank) {
      const Wide term = reinterpret_cast<const Stored*>(parts[rank].data())[i];
      totals[i] = Combine<Wide>(reduction.operation, totals[i], term * factor);
    }
    if constexpr (std::is_integral_v<Wide>) totals[i] /= divisor;
  }
  return result;
}

}  // namespace

size_t ValueBytes(int type) {
  return WithType(type, [](auto stored, auto) { return sizeof stored; });
}

double ReadValue(const char* bytes, int type) {
  return WithType(type, [&]<typename Stored, typename Wide>(Stored, Wide) -> double {
    return static_cast<Wide>(*reinterpret_cast<const Stored*>(bytes));
  });
}

std::string Reduce(const std::vector<std::string>& parts, int type, Reduction reduction) {
  return WithType(type, [&]<typename Stored, typename Wide>(Stored, Wide) {
    return ReduceAs<Stored, Wide>(parts, reduction);
  });
}

}  // namespace gg::mock_cuda
