// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/base/errors.h"

#include "absl/strings/str_cat.h"

namespace gg::cuda {

absl::Status StatusOf(cudaError_t error, const char* what) {
  if (error == cudaSuccess) return absl::OkStatus();
  const std::string text =
      absl::StrCat(what, ": ", cudaGetErrorName(error), " (", cudaGetErrorString(error), ")");
  switch (error) {
    case cudaErrorMemoryAllocation:
      return absl::ResourceExhaustedError(text);
    case cudaErrorNoDevice:
    case cudaErrorInsufficientDriver:
    case cudaErrorNoKernelImageForDevice:
    case cudaErrorUnsupportedPtxVersion:
    case cudaErrorDevicesUnavailable:
      return absl::UnavailableError(text);
    case cudaErrorIllegalAddress:
    case cudaErrorLaunchFailure:
    case cudaErrorMisalignedAddress:
    case cudaErrorHardwareStackError:
    case cudaErrorECCUncorrectable:
      return absl::InternalError(
          absl::StrCat(text, ": this process can no longer use the GPU, restart it"));
    default:
      return absl::InternalError(text);
  }
}

absl::Status StatusOf(cublasStatus_t error, const char* what) {
  switch (error) {
    case CUBLAS_STATUS_SUCCESS:
      return absl::OkStatus();
    case CUBLAS_STATUS_ALLOC_FAILED:
      return absl::ResourceExhaustedError(
          absl::StrCat(what, ": cuBLAS status ", static_cast<int>(error), " (no memory)"));
    case CUBLAS_STATUS_NOT_SUPPORTED:
      return absl::UnimplementedError(
          absl::StrCat(what, ": cuBLAS status ", static_cast<int>(error), " (not supported)"));
    case CUBLAS_STATUS_ARCH_MISMATCH:
      return absl::UnavailableError(
          absl::StrCat(what, ": cuBLAS status ", static_cast<int>(error), " (not on this GPU)"));
    default:
      return absl::InternalError(absl::StrCat(what, ": cuBLAS status ", static_cast<int>(error),
                                              "; see cublasStatus_t in the cuBLAS manual"));
  }
}

// A code of cuDNN 9 belongs to the thousand that is its kind.
absl::Status StatusOf(cudnnStatus_t error, const char* what) {
  const int code = static_cast<int>(error);
  const std::string text =
      absl::StrCat(what, ": cuDNN status ", code, "; see cudnnStatus_t in the cuDNN manual");
  if (error == CUDNN_STATUS_SUCCESS) return absl::OkStatus();
  if (error == CUDNN_STATUS_ALLOC_FAILED ||
      error == CUDNN_STATUS_INTERNAL_ERROR_HOST_ALLOCATION_FAILED ||
      error == CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED) {
    return absl::ResourceExhaustedError(text);
  }
  if (error == CUDNN_STATUS_NOT_SUPPORTED_ARCH_MISMATCH ||
      code / 1000 == static_cast<int>(CUDNN_STATUS_NOT_INITIALIZED) / 1000) {
    return absl::UnavailableError(text);
  }
  if (code / 1000 == static_cast<int>(CUDNN_STATUS_NOT_SUPPORTED) / 1000) {
    return absl::UnimplementedError(text);
  }
  return absl::InternalError(text);
}

}  // namespace gg::cuda
