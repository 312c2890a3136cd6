// SPDX-License-Identifier: Apache-2.0
//
// NVIDIA's libraries as tables of functions. The driver, cuBLAS and cuDNN are opened when a device is made; the CUDA runtime
// is linked in (it opens the driver by itself, when it is first used). Tests put tables of their own in, which compute on the
// processor.
//
// Thread-safety: values. The tables live as long as the device that was made from them.
#ifndef GOSSIPGRAD_KERNELS_CUDA_BASE_LIBRARIES_H_
#define GOSSIPGRAD_KERNELS_CUDA_BASE_LIBRARIES_H_

#include <cublas_v2.h>
#include <cuda.h>
#include <cuda_runtime_api.h>
#include <cudnn.h>

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kernels/cuda/base/compatibility.h"
#include "kernels/cuda/base/shared_library.h"

namespace gg::cuda {

// Each list names a library's functions once: as members of its table, and to look them up.
// clang-format off
#define GG_CUDA_DRIVER_FUNCTIONS(X) \
  X(cuInit) X(cuGetErrorName) X(cuGetErrorString) X(cuDriverGetVersion) X(cuDeviceGetCount) \
  X(cuDeviceGet) X(cuDeviceGetAttribute) X(cuDeviceGetName)

#define GG_CUDA_RUNTIME_FUNCTIONS(X) \
  X(cudaFree) X(cudaFreeHost) X(cudaMemGetInfo) X(cudaMemsetAsync) X(cudaMemcpyAsync) \
  X(cudaStreamCreateWithFlags) X(cudaStreamDestroy) X(cudaStreamQuery) X(cudaStreamSynchronize) \
  X(cudaStreamWaitEvent) X(cudaEventDestroy) X(cudaEventRecord) X(cudaEventQuery) \
  X(cudaStreamBeginCapture) X(cudaStreamEndCapture) X(cudaGraphInstantiateWithFlags) \
  X(cudaGraphLaunch) X(cudaGraphDestroy) X(cudaGraphExecDestroy) X(cudaGetLastError) \
  X(cudaLaunchHostFunc)

#define GG_CUBLAS_FUNCTIONS(X) \
  X(cublasCreate_v2) X(cublasDestroy_v2) X(cublasSetStream_v2) X(cublasSetWorkspace_v2) \
  X(cublasSetMathMode) X(cublasGemmStridedBatchedEx_64)

#define GG_CUDNN_FUNCTIONS(X) \
  X(cudnnCreate) X(cudnnDestroy) X(cudnnSetStream) X(cudnnCreateTensorDescriptor) \
  X(cudnnDestroyTensorDescriptor) X(cudnnSetTensor4dDescriptor) X(cudnnCreateFilterDescriptor) \
  X(cudnnDestroyFilterDescriptor) X(cudnnSetFilter4dDescriptor) \
  X(cudnnCreateConvolutionDescriptor) X(cudnnDestroyConvolutionDescriptor) \
  X(cudnnSetConvolution2dDescriptor) X(cudnnSetConvolutionGroupCount) \
  X(cudnnSetConvolutionMathType) X(cudnnGetConvolutionForwardAlgorithm_v7) \
  X(cudnnFindConvolutionForwardAlgorithm) X(cudnnGetConvolutionBackwardDataAlgorithm_v7) \
  X(cudnnFindConvolutionBackwardDataAlgorithm) X(cudnnGetConvolutionBackwardFilterAlgorithm_v7) \
  X(cudnnFindConvolutionBackwardFilterAlgorithm) X(cudnnConvolutionForward) \
  X(cudnnConvolutionBackwardData) X(cudnnConvolutionBackwardFilter) \
  X(cudnnCreatePoolingDescriptor) X(cudnnDestroyPoolingDescriptor) X(cudnnSetPooling2dDescriptor) \
  X(cudnnPoolingForward) X(cudnnPoolingBackward) X(cudnnBatchNormalizationForwardTraining) \
  X(cudnnBatchNormalizationForwardInference) X(cudnnBatchNormalizationBackward) \
  X(cudnnCreateLRNDescriptor) X(cudnnDestroyLRNDescriptor) X(cudnnSetLRNDescriptor) \
  X(cudnnLRNCrossChannelForward) X(cudnnLRNCrossChannelBackward) \
  X(cudnnCreateActivationDescriptor) X(cudnnDestroyActivationDescriptor) \
  X(cudnnSetActivationDescriptor) X(cudnnSetActivationDescriptorSwishBeta) \
  X(cudnnActivationForward) X(cudnnActivationBackward)
// clang-format on

#define GG_MEMBER(name) decltype(&::name) name = nullptr;
struct DriverTable {
  GG_CUDA_DRIVER_FUNCTIONS(GG_MEMBER)
};
struct RuntimeTable {
  GG_CUDA_RUNTIME_FUNCTIONS(GG_MEMBER)
  // Templates hide these in C++.
  cudaError_t (*cudaMalloc)(void** pointer, size_t bytes) = nullptr;
  cudaError_t (*cudaHostAlloc)(void** pointer, size_t bytes, unsigned int flags) = nullptr;
  cudaError_t (*cudaEventCreateWithFlags)(cudaEvent_t* event, unsigned int flags) = nullptr;
};
struct CublasTable {
  GG_CUBLAS_FUNCTIONS(GG_MEMBER)
};
struct CudnnTable {
  GG_CUDNN_FUNCTIONS(GG_MEMBER)
};
#undef GG_MEMBER

struct Libraries {
  RuntimeTable runtime;
  CublasTable cublas;
  CudnnTable cudnn;
  std::vector<std::shared_ptr<SharedLibrary>> opened = {};  // kept open
  int compute_capability = 0;                               // of the GPU: 75 for 7.5
  std::string gpu_name = {};                                // "NVIDIA H200"
  int cudnn_version = 0;                                    // as loaded: 91002 for 9.10.2
};

// kUnavailable: no driver, no GPU ("no NVIDIA GPU: cuInit says ..."), a driver that is older than this build, or a library
// that is missing or too old, or a GPU that the kernels or cuDNN do not support; says which, and what to install.
absl::StatusOr<std::shared_ptr<const Libraries>> OpenLibraries();
// Whether OpenLibraries would succeed with each visible GPU as the first. Takes no GPU memory.
absl::Status CheckVisibleGpus();

// The parts of OpenLibraries, under the names that the loader is asked for.
absl::Status OpenDriver(const std::string& name, DriverTable& table,
                        std::vector<std::shared_ptr<SharedLibrary>>& opened);
absl::Status OpenCublas(const std::string& name, CublasTable& table,
                        std::vector<std::shared_ptr<SharedLibrary>>& opened);
absl::Status OpenCudnn(const std::string& name, CudnnTable& table,
                       std::vector<std::shared_ptr<SharedLibrary>>& opened);
// What the driver says of this machine; kUnavailable as for OpenLibraries.
absl::Status CheckGpu(const DriverTable& driver);
// Of the visible GPU with that index, after CheckGpu.
absl::StatusOr<GpuTraits> ReadGpuTraits(const DriverTable& driver, int index);
absl::StatusOr<CudnnRelease> ReadCudnnRelease(const SharedLibrary& cudnn);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_BASE_LIBRARIES_H_
