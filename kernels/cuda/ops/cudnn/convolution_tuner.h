// SPDX-License-Identifier: Apache-2.0
//
// Describes a convolution to cuDNN and chooses the algorithm of each of its three passes:
//
// 1. The candidates are those of cuDNN's heuristics, which do not depend on free memory. With
//    Choices::deterministic only the deterministic ones count. Plain fp32 skips FFT and unfused
//    Winograd, which round much more.
// 2. Candidates with at most 1 GiB of workspace are preferred. The limit rises as far as needed to
//    admit one, and one on tensor cores if there is any.
// 3. The preferred ones are ordered by timing, or by the heuristics with Choices::deterministic
//    or KernelRequest::is_urgent. The others follow, smallest first.
// 4. The first that cuDNN accepts in a trial run is taken. A timed choice goes into the choice file.
//
// A lack of memory is an error, never a reason to choose differently.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CONVOLUTION_TUNER_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CONVOLUTION_TUNER_H_

#include <cudnn.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kernels/choice_file.h"
#include "kernels/cuda/base/libraries.h"
#include "kernels/cuda/ops/cuda_kernel.h"
#include "kernels/cuda/ops/cudnn/descriptors.h"
#include "kernels/tensor.h"

namespace gg::cuda {

// Named after what it computes: y from x and w, dx from w and dy, dw from x and dy.
enum ConvolutionPass { kPassY, kPassDx, kPassDw };

// Padding is the same on opposite sides.
struct ConvolutionShape {
  DataType type;
  bool channels_last;              // of x, w and y
  std::array<int64_t, 4> x, w, y;  // (N, C, H, W), (O, C / groups, KH, KW)
  std::array<int64_t, 2> pad, stride, dilation;
  int64_t groups;
  std::array<bool, 3> needs;  // by ConvolutionPass
};

struct ConvolutionAlgorithm {
  int id = 0;  // in cuDNN's enum for the pass
  cudnnMathType_t math = CUDNN_DEFAULT_MATH;
  size_t workspace_bytes = 0;
  bool tensor_cores = false;
  Descriptor<cudnnConvolutionDescriptor_t> convolution = {};  // with `math`
  std::string refusal = {};  // of a candidate that ranked higher, if one failed its trial
};

// Immutable, and so thread-safe, once the tuner has returned it.
struct TunedConvolution {
  TensorDescriptor x, y;
  Descriptor<cudnnFilterDescriptor_t> w;
  std::array<ConvolutionAlgorithm, 3> algorithms;  // by ConvolutionPass, where needed

  // Enqueues a pass. `a` and `b` are its operands in the order above. All memory is aligned to 16
  // bytes, as the kernels for tensor cores assume.
  absl::Status Run(CudaStream& stream, const CudnnTable& cudnn, ConvolutionPass pass, const void* a,
                   const void* b, void* workspace, void* result) const;
  // "cuDNN 1/1/1", and then whatever a user who looks for speed should know.
  std::string implementation;
};

// Remembers the choices of one device. Thread-compatible.
class ConvolutionTuner {
 public:
  // `choices_file` is as in DeviceOptions.
  ConvolutionTuner(std::shared_ptr<const Libraries> libraries, Choices choices,
                   const std::string& choices_file);

  // Allocates the convolution's tensors for a moment, runs on the stream and waits for it.
  // kUnimplemented: cuDNN has no algorithm or refuses all, or a tensor has 2^31 elements.
  // kResourceExhausted: the GPU has no memory for the timing or the trial.
  absl::StatusOr<TunedConvolution> Tune(CudaStream& stream, const ConvolutionShape& shape,
                                        bool is_urgent);

 private:
  const std::shared_ptr<const Libraries> libraries_;
  const Choices choices_;
  std::unique_ptr<ChoiceFile> file_;                   // null: nothing is kept
  std::map<std::string, ConvolutionAlgorithm> known_;  // by convolution and pass
};

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_CONVOLUTION_TUNER_H_
