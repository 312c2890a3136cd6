// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/base/pool_loops.h"

#include <algorithm>
#include <limits>
#include <type_traits>
#include <utility>

namespace gg::onednn {
namespace {

// No tap has a gradient.
constexpr uint32_t kNoTap = kMostPoolTaps;

// The window of output `o` in one direction.
struct Taps {
  Taps(const PoolPlane::Axis& axis, int64_t o)
      : origin(o * axis.stride - axis.before),
        begin(std::max<int64_t>(0, -origin)),
        end(std::min(axis.window, axis.in - origin)),
        padded(std::min(axis.window, axis.in + axis.behind - origin)),
        seen(o == 0 ? 0 : axis.window - axis.stride) {}

  int64_t origin;      // the pixel of tap 0
  int64_t begin, end;  // taps inside the image
  int64_t padded;      // taps inside image and padding
  int64_t seen;        // taps whose pixels the window before has had too
};

// Whether each pixel is in some window.
bool Covers(const PoolPlane::Axis& axis) {
  return axis.stride <= axis.window &&
         (axis.out - 1) * axis.stride - axis.before + axis.window >= axis.in;
}

[[gnu::always_inline]] inline float ShareOfTap(const PoolPlane& p, const Taps& lines,
                                               const Taps& columns) {
  const int64_t taps = p.include_pad ? lines.padded * columns.padded
                                     : (lines.end - lines.begin) * (columns.end - columns.begin);
  return 1.0f / static_cast<float>(taps);
}

#if defined(__x86_64__)
namespace avx512 {
#define GG_VECTORS __attribute__((target("avx512f")))
constexpr int kWidth = 16;
#include "kernels/onednn/base/pool_loops.inc"
#undef GG_VECTORS
}  // namespace avx512

namespace avx2 {
#define GG_VECTORS __attribute__((target("avx2")))
constexpr int kWidth = 8;
#include "kernels/onednn/base/pool_loops.inc"
#undef GG_VECTORS
}  // namespace avx2
#endif

namespace plain {
#define GG_VECTORS
constexpr int kWidth = 8;
#include "kernels/onednn/base/pool_loops.inc"
#undef GG_VECTORS
}  // namespace plain

}  // namespace

const std::vector<PoolLoops>& AllPoolLoops() {
  static const std::vector<PoolLoops> all = [] {
    std::vector<PoolLoops> loops;
#if defined(__x86_64__)
    // Who multiplies bf16 has AVX-512.
    if (__builtin_cpu_supports("avx512f")) {
      loops = {avx512::MakePoolLoops<float>(), avx512::MakePoolLoops<uint16_t>()};
    }
    if (__builtin_cpu_supports("avx2")) loops.push_back(avx2::MakePoolLoops<float>());
#endif
    loops.push_back(plain::MakePoolLoops<float>());
    loops.push_back(plain::MakePoolLoops<uint16_t>());
    return loops;
  }();
  return all;
}

}  // namespace gg::onednn
