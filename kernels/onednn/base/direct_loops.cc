// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/base/direct_loops.h"

#include <algorithm>
#include <array>
#include <utility>

#include "kernels/onednn/base/sizes.h"

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace gg::onednn {
namespace {

// The packed right factor fills half of a second-level cache of 1 MB.
constexpr int64_t kMaxPackedFloats = int64_t{1} << 17;
constexpr int64_t kWidestVector = 16;

// Each set defines LoadLanes and StoreLanes, which touch the first `count` floats only, 1 to kWidth.
#if defined(__x86_64__)
namespace avx512 {
#define GG_VECTORS __attribute__((target("avx512f")))
constexpr int kWidth = 16, kSums = 24, kTileRows = 8;
#include "kernels/onednn/base/vectors.inc"
GG_VECTOR_OP Vector LoadLanes(int64_t count, const float* from) {
  return _mm512_maskz_loadu_ps(static_cast<__mmask16>((1U << count) - 1), from);
}
GG_VECTOR_OP void StoreLanes(int64_t count, float* to, Vector x) {
  _mm512_mask_storeu_ps(to, static_cast<__mmask16>((1U << count) - 1), x);
}
#include "kernels/onednn/base/direct_gemm.inc"
#include "kernels/onednn/base/direct_groups.inc"
#undef GG_VECTORS
}  // namespace avx512

namespace avx2 {
#define GG_VECTORS __attribute__((target("avx2,fma")))
constexpr int kWidth = 8, kSums = 12, kTileRows = 6;
#include "kernels/onednn/base/vectors.inc"
GG_VECTOR_OP __m256i MaskOf(int64_t count) {
  return _mm256_cmpgt_epi32(_mm256_set1_epi32(static_cast<int>(count)),
                            _mm256_setr_epi32(0, 1, 2, 3, 4, 5, 6, 7));
}
GG_VECTOR_OP Vector LoadLanes(int64_t count, const float* from) {
  return count == kWidth ? Load(from) : _mm256_maskload_ps(from, MaskOf(count));
}
GG_VECTOR_OP void StoreLanes(int64_t count, float* to, Vector x) {
  if (count == kWidth) return Store(to, x);  // masked stores are slow on AMD's CPUs
  _mm256_maskstore_ps(to, MaskOf(count), x);
}
#include "kernels/onednn/base/direct_gemm.inc"
#include "kernels/onednn/base/direct_groups.inc"
#undef GG_VECTORS
}  // namespace avx2
#endif

namespace plain {
#define GG_VECTORS
constexpr int kWidth = 4, kSums = 8, kTileRows = 4;
#include "kernels/onednn/base/vectors.inc"
GG_VECTOR_OP Vector LoadLanes(int64_t count, const float* from) {
  return LoadFirst(count, from);
}
GG_VECTOR_OP void StoreLanes(int64_t count, float* to, Vector x) {
  StoreFirst(count, to, x);
}
#include "kernels/onednn/base/direct_gemm.inc"
#include "kernels/onednn/base/direct_groups.inc"
#undef GG_VECTORS
}  // namespace plain

}  // namespace

int64_t DirectGemmFloats(int64_t columns, int64_t terms) {
  return std::min(kMaxPackedFloats, RoundUp(columns, kWidestVector) * terms);
}

const std::vector<DirectLoops>& AllDirectLoops() {
  static const std::vector<DirectLoops> all = [] {
    std::vector<DirectLoops> loops;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("avx512f")) {
      loops.push_back({"avx512", avx512::kWidth, avx512::Gemm, avx512::Stage, avx512::Correlate,
                       avx512::AddGradients});
    }
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) {
      loops.push_back(
          {"avx2", avx2::kWidth, avx2::Gemm, avx2::Stage, avx2::Correlate, avx2::AddGradients});
    }
#endif
    loops.push_back(
        {"plain", plain::kWidth, plain::Gemm, plain::Stage, plain::Correlate, plain::AddGradients});
    return loops;
  }();
  return all;
}

}  // namespace gg::onednn
