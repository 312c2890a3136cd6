// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/cuda_kernel.h"

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/errors.h"

namespace gg::cuda {

bool UsesTensorCores(const CudaRequest& made_from) {
  constexpr int kVolta = 70;
  return made_from.shared->libraries->compute_capability >= kVolta &&
         (made_from.choices.tf32 || made_from.request.precision != DataType::kFloat32);
}

CudaKernel::CudaKernel(const CudaRequest& made_from)
    : CheckedKernel(made_from.request, made_from.desc),
      shared_(made_from.shared),
      channels_last_(made_from.channels_last) {
  for (auto* tensors : {&traits_.inputs, &traits_.outputs}) {
    for (TensorDesc& tensor : *tensors) {
      tensor.type = precision();
      if (channels_last_) tensor = InChannelsLast(tensor);
    }
  }
  traits_.implementation = "cuda";
  if (!made_from.refusal.empty()) {
    absl::StrAppend(&traits_.implementation, ", cuDNN refused (", made_from.refusal, ")");
  }
}

absl::Status CudaKernel::Zero(CudaStream& stream, void* memory, size_t bytes) const {
  if (bytes == 0) return absl::OkStatus();
  GG_CUDA_CALL(libraries().runtime.cudaMemsetAsync, memory, 0, bytes, stream.raw());
  return absl::OkStatus();
}

absl::Status CudaKernel::Copy(CudaStream& stream, const void* from, void* to, size_t bytes) const {
  if (bytes == 0 || from == to) return absl::OkStatus();
  GG_CUDA_CALL(libraries().runtime.cudaMemcpyAsync, to, from, bytes, cudaMemcpyDefault,
               stream.raw());
  return absl::OkStatus();
}

// Zero has the same bits in every type.
absl::Status CudaKernel::ZeroGradientsOn(Stream& stream, const KernelMemory& memory) {
  for (size_t i = 0; i < memory.input_gradients.size(); ++i) {
    void* const dx = InputGradient<void>(memory, i);
    if (dx != nullptr) GG_RETURN_IF_ERROR(Zero(Of(stream), dx, traits_.inputs[i].bytes()));
  }
  for (const Flat gradient : memory.parameter_gradients) {
    GG_RETURN_IF_ERROR(Zero(Of(stream), gradient.data(), gradient.size() * sizeof(float)));
  }
  return absl::OkStatus();
}

}  // namespace gg::cuda
