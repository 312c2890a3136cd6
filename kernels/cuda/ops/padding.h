// SPDX-License-Identifier: Apache-2.0
//
// Images with zeros around them, for a library that has the same padding on opposite sides only.
// Thread-safety: pure functions. Errors: those of a launch.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_PADDING_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_PADDING_H_

#include <cuda_runtime_api.h>

#include <cstdint>

#include "absl/status/status.h"
#include "kernels/tensor.h"

namespace gg::cuda {

// `planes` planes. Index 0 is the height, 1 the width; pixel (0, 0) of the image is pixel `before` of the padded one. Pixels
// of the image that lie behind the padded one's end are left out.
struct Padding {
  int64_t planes;
  int64_t depth;  // elements of a pixel: 1, or the channels where they come last
  int64_t image[2], padded[2], before[2];
};

absl::Status Pad(cudaStream_t stream, const Padding& padding, DataType type, const void* image,
                 void* padded);
// The gradient: pixels that were left out get zero.
absl::Status Crop(cudaStream_t stream, const Padding& padding, DataType type, const void* padded,
                  void* image);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_PADDING_H_
