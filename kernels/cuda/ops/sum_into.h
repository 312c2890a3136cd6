// SPDX-License-Identifier: Apache-2.0
//
// Sums of the elements that fall together (places.h), in double.
// Thread-safety: pure functions. Errors: those of a launch.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_SUM_INTO_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_SUM_INTO_H_

#include <cstdint>

#include "absl/status/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/ops/cuda_kernel.h"
#include "kernels/cuda/ops/places.h"

namespace gg::cuda {

template <size_t N>
GG_HOST_DEVICE inline typename Places<N>::At Sum(const typename Places<N>::At& a,
                                                 const typename Places<N>::At& b) {
  typename Places<N>::At sum = a;
  for (size_t t = 0; t < N; ++t) sum.of[t] += b.of[t];
  return sum;
}

// few_j = scale * sum over its elements of value(their places).
template <size_t N, typename T, typename Value>
absl::Status SumInto(cudaStream_t stream, const Reduction<N>& reduction, double scale, T* few,
                     Value value) {
  const Places<N> kept = reduction.kept, summed = reduction.summed;
  const int64_t count = summed.elements;
  // Threads that are neighbours read neighbours. But a few long sums, such as those over the pixels
  // of channels-last images, would leave most of the GPU idle with one thread each.
  constexpr int64_t kLongSum = 512, kEnoughThreads = 1 << 16;
  if (reduction.kept_is_innermost && (count < kLongSum || kept.elements >= kEnoughThreads)) {
    return ForEach(stream, kept.elements, [=] GG_KERNEL(int64_t j) {
      const auto first = kept[j];
      double sum = 0;
      for (int64_t i = 0; i < count; ++i) sum += value(Sum<N>(first, summed[i]));
      FromFloat(static_cast<float>(scale * sum), few[j]);
    });
  }
  return ForTeams(stream, kept.elements, count, [=] GG_KERNEL(const Team& team, int64_t j) {
    const auto first = kept[j];
    const double sum =
        team.Sum(count, [&](int64_t i) -> double { return value(Sum<N>(first, summed[i])); });
    team.Each(1, [&](int64_t) { FromFloat(static_cast<float>(scale * sum), few[j]); });
  });
}

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_SUM_INTO_H_
