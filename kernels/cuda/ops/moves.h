// SPDX-License-Identifier: Apache-2.0
//
// Copies and sums of tensors, from and to each type and layout.
// Thread-safety: pure functions. Errors: kInvalidArgument: not of one shape.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_MOVES_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_MOVES_H_

#include <cuda_runtime_api.h>

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "kernels/kernel.h"
#include "kernels/tensor.h"

namespace gg::cuda {

absl::StatusOr<std::unique_ptr<TensorMove>> MakeReorder(const TensorDesc& from,
                                                        const TensorDesc& to);
absl::StatusOr<std::unique_ptr<TensorMove>> MakeAccumulate(const TensorDesc& from,
                                                           const TensorDesc& to);

// n elements from one type to another. Errors: those of a launch.
absl::Status Convert(cudaStream_t stream, int64_t n, DataType from_type, const void* from,
                     DataType to_type, void* to);
// Between two tensors of one shape, which may also differ in layout.
absl::Status Convert(cudaStream_t stream, const TensorDesc& from_desc, const void* from,
                     const TensorDesc& to_desc, void* to);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_MOVES_H_
