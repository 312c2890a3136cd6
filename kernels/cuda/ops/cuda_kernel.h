// SPDX-License-Identifier: Apache-2.0
//
// What the kernels of this folder have in common: tensors of the request's precision, one output, checked memory.
// Thread-safety: see kernels/kernel.h.
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_CUDA_KERNEL_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_CUDA_KERNEL_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kernels/checked_kernel.h"
#include "kernels/cuda/base/stream.h"
#include "kernels/cuda/ops/channels_last.h"
#include "kernels/kernel.h"
#include "kernels/reference/ops/half.h"
#include "model/op.h"

namespace gg::cuda {

using reference::Bfloat16;
using reference::Float16;
using reference::FromFloat;
using reference::ToFloat;
using MadeKernel = absl::StatusOr<std::unique_ptr<Kernel>>;

// How products are computed, and in which way of several.
struct Choices {
  bool deterministic = false;
  bool tf32 = false;  // fp32 products round their factors to 10 bits of mantissa
};

class ConvolutionTuner;  // cudnn/convolution_tuner.h

// What a kernel is made from. `request` and `desc` are copied; `preparation` and `tuner` are used while it is made.
struct CudaRequest {
  const KernelRequest& request;
  const model::OpDesc& desc;
  std::shared_ptr<Shared> shared;
  Choices choices;
  CudaStream& preparation;
  ConvolutionTuner& tuner;
  bool channels_last = false;      // the kernel's images have that layout (channels_last.h)
  absl::string_view refusal = {};  // why cuDNN has not taken it, if it was asked (cudnn_ops.h)
};

// Whether the request's convolutions run on tensor cores, and so in channels-last order.
bool UsesTensorCores(const CudaRequest& made_from);

template <typename T>
inline constexpr DataType kTypeOf = DataType::kFloat32;
template <>
inline constexpr DataType kTypeOf<Bfloat16> = DataType::kBfloat16;
template <>
inline constexpr DataType kTypeOf<Float16> = DataType::kFloat16;

class CudaKernel : public CheckedKernel {
 protected:
  // Inputs and outputs are wanted in the precision, and in the layout of `made_from`.
  explicit CudaKernel(const CudaRequest& made_from);

  // As those of CheckedKernel.
  virtual absl::Status Compute(CudaStream& stream, const KernelMemory& memory, Pass pass) = 0;
  virtual absl::Status Differentiate(CudaStream& stream, const KernelMemory& memory) = 0;

  const Libraries& libraries() const { return *shared_->libraries; }
  const std::shared_ptr<Shared>& shared() const { return shared_; }
  DataType precision() const { return request().precision; }
  bool channels_last() const { return channels_last_; }

  // T is the type of the precision.
  template <typename T>
  static const T* Input(const KernelMemory& m, size_t i = 0) {
    return static_cast<const T*>(m.inputs[i]);
  }
  template <typename T>
  static T* Output(const KernelMemory& m) {
    return static_cast<T*>(m.outputs[0]);
  }
  template <typename T>
  static const T* OutputGradient(const KernelMemory& m) {
    return static_cast<const T*>(m.output_gradients[0]);
  }
  // Null where it is not wanted.
  template <typename T>
  T* InputGradient(const KernelMemory& m, size_t i = 0) const {
    return wants(i) ? static_cast<T*>(m.input_gradients[i]) : nullptr;
  }
  absl::Status Zero(CudaStream& stream, void* memory, size_t bytes) const;
  absl::Status Copy(CudaStream& stream, const void* from, void* to, size_t bytes) const;

 private:
  absl::Status ComputeOn(Stream& stream, const KernelMemory& memory, Pass pass) final {
    return Compute(Of(stream), memory, pass);
  }
  absl::Status DifferentiateOn(Stream& stream, const KernelMemory& memory) final {
    return Differentiate(Of(stream), memory);
  }
  absl::Status ZeroGradientsOn(Stream& stream, const KernelMemory& memory) final;

  const std::shared_ptr<Shared> shared_;
  const bool channels_last_;
};

// The op of a request whose kind says that it is an Op.
template <typename Op>
const Op& As(const CudaRequest& made_from) {
  return static_cast<const Op&>(*made_from.request.op);
}

// Made<K, Arguments...>(made_from, arguments...): the kernel K<T> of the precision, which the device has.
template <template <typename> typename K, typename... Arguments>
std::unique_ptr<Kernel> Made(const CudaRequest& made_from, const Arguments&... arguments) {
  switch (made_from.request.precision) {
    case DataType::kBfloat16:
      return std::make_unique<K<Bfloat16>>(made_from, arguments...);
    case DataType::kFloat16:
      return std::make_unique<K<Float16>>(made_from, arguments...);
    case DataType::kFloat32:
      break;
  }
  return std::make_unique<K<float>>(made_from, arguments...);
}

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_CUDA_KERNEL_H_
