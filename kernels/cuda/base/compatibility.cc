// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/base/compatibility.h"

#include <cuda_runtime_api.h>

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace gg::cuda {
namespace {

// CUDA 13 and cuDNN 9.11 dropped the generations before Turing.
constexpr int kTuring = 75, kFirstCudnnFromTuring = 91100;

std::string GpuText(const GpuTraits& gpu) {
  return absl::StrCat(gpu.name, " (compute capability ", gpu.compute_capability / 10, ".",
                      gpu.compute_capability % 10, ")");
}

}  // namespace

KernelCode BuiltKernelCode() {
  return {.toolkit = CUDART_VERSION, .machine = {GG_CUDA_MACHINE}, .ptx = {GG_CUDA_PTX}};
}

absl::Status CheckKernelCode(const GpuTraits& gpu, const KernelCode& code) {
  const int capability = gpu.compute_capability;
  // Machine code runs on later GPUs of its major version, and PTX on all later GPUs.
  const auto runs = [&](int built) { return built / 10 == capability / 10 && built <= capability; };
  const auto compiles = [&](int built) { return built <= capability; };
  if (std::any_of(code.machine.begin(), code.machine.end(), runs)) return absl::OkStatus();
  const std::string option = absl::StrCat("-DGG_CUDA_ARCHITECTURES=", capability);
  if (std::none_of(code.ptx.begin(), code.ptx.end(), compiles)) {
    return absl::UnavailableError(absl::StrCat(
        "device cuda: this build has no kernels for ", GpuText(gpu), ": build with ",
        capability < kTuring ? "CUDA 12, cuDNN 9.10 and " : "", option, " (docs/cuda.md)"));
  }
  // Compatibility between minor versions does not cover PTX.
  if (gpu.driver >= code.toolkit) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(
      "device cuda: for ", GpuText(gpu), " this build has only PTX of CUDA ",
      CudaVersionText(code.toolkit), ", which an NVIDIA driver for CUDA ",
      CudaVersionText(gpu.driver), " cannot compile: update the driver, or build with ", option));
}

absl::Status CheckCudnnRelease(const GpuTraits& gpu, const CudnnRelease& cudnn, int toolkit) {
  const std::string loaded =
      absl::StrCat("device cuda: cuDNN ", cudnn.version / 10000, ".", cudnn.version % 10000 / 100);
  // All variants have the same file name, and each opens the cuBLAS of its own CUDA version.
  if (cudnn.toolkit / 1000 != toolkit / 1000) {
    return absl::UnavailableError(absl::StrCat(loaded, " is made for CUDA ", cudnn.toolkit / 1000,
                                               ", this program for CUDA ", toolkit / 1000,
                                               ": put the cuDNN for CUDA ", toolkit / 1000,
                                               " first on the library search path"));
  }
  if (gpu.compute_capability < kTuring && cudnn.version >= kFirstCudnnFromTuring) {
    return absl::UnavailableError(absl::StrCat(
        loaded, " does not support ", GpuText(gpu),
        ": put cuDNN 9.10 or an earlier 9.x first on the library search path (docs/cuda.md)"));
  }
  return absl::OkStatus();
}

std::string CudaVersionText(int version) {
  return absl::StrCat(version / 1000, ".", version % 1000 / 10);
}

}  // namespace gg::cuda
