// SPDX-License-Identifier: Apache-2.0
//
// A convolution as cuDNN knows it: descriptors, and the algorithm of each of its three passes.
//
// Only algorithms that give the same bits each time are taken. Of those the fastest by timing, or, deterministic, the first
// that cuDNN's own table of rules proposes: a timing could come out otherwise in the next run. In fp32 those that transform
// their input are left out where they round much more (FFT, Winograd that is not fused).
// Thread-safety: immutable.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CONVOLUTION_WAYS_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CONVOLUTION_WAYS_H_

#include <cudnn.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kernels/cuda/base/libraries.h"
#include "kernels/cuda/ops/cuda_kernel.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "kernels/tensor.h"

namespace gg::cuda {

// Padding is the same on opposite sides.
struct ConvolutionShape {
  DataType type;
  std::array<int64_t, 4> x, w, y;  // (N, C, H, W), (O, C / groups, KH, KW)
  std::array<int64_t, 2> pad, stride, dilation;
  int64_t groups;
  bool backward_data, backward_filter;  // which gradients will be asked for

  std::string Text() const;  // two of one text are the same convolution
};

template <typename Algorithm>
struct Way {
  Algorithm algorithm = {};
  size_t workspace_bytes = 0;
  Descriptor<cudnnConvolutionDescriptor_t> convolution;  // with the way's arithmetic
};

struct ConvolutionWays {
  TensorDescriptor x, y;
  Descriptor<cudnnFilterDescriptor_t> w;
  Way<cudnnConvolutionFwdAlgo_t> forward;
  Way<cudnnConvolutionBwdDataAlgo_t> backward_data;      // where asked for
  Way<cudnnConvolutionBwdFilterAlgo_t> backward_filter;  // where asked for
};

// kUnimplemented: cuDNN has no such way for it, or a size does not fit an int. Runs on the stream and waits.
absl::StatusOr<std::shared_ptr<const ConvolutionWays>> FindWays(CudaStream& stream,
                                                                const CudnnTable& cudnn,
                                                                const Choices& choices,
                                                                const ConvolutionShape& shape);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CONVOLUTION_WAYS_H_
