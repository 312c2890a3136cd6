// SPDX-License-Identifier: Apache-2.0
//
// The functions of libcuda that torch and Triton's launcher call. Trailing arguments that the mock
// ignores are not declared. One handle stands for a device's context, its modules and their kernels.
#include <cuda_runtime_api.h>

#include "tests/support/mock_cuda/devices.h"
#include "tests/support/mock_cuda/memory.h"
#include "tests/support/mock_cuda/report.h"
#include "tests/support/mock_cuda/timeline.h"

namespace gg::mock_cuda {
namespace {

constexpr int kMaxThreadsAttribute = 0;

void* ContextHandle() {
  return &timeline().Resolve(nullptr);
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming)
extern "C" {

int cuDevicePrimaryCtxGetState(int device, unsigned*, int* is_active) {
  *is_active = HasContext(device);
  return cudaSuccess;
}

int cuCtxGetCurrent(void** context) {
  *context = ContextHandle();
  return cudaSuccess;
}

int cuCtxGetDevice(int* device) {
  return cudaGetDevice(device);
}

int cuDeviceGet(int* device, int number) {
  *device = number;
  return cudaSuccess;
}

int cuDeviceGetAttribute(int* value, cudaDeviceAttr attribute, int device) {
  return cudaDeviceGetAttribute(value, attribute, device);
}

int cuDriverGetVersion(int* version) {
  return cudaDriverGetVersion(version);
}

int cuGetErrorString(int, const char** text) {
  *text = "an error of the mock driver";
  return cudaSuccess;
}

int cuModuleLoadData(void** loaded) {
  *loaded = ContextHandle();
  return cudaSuccess;
}

int cuModuleGetFunction(void** kernel, void* loaded) {
  *kernel = loaded;
  return cudaSuccess;
}

int cuFuncGetAttribute(int* value, int attribute) {
  *value = attribute == kMaxThreadsAttribute ? 1024 : 0;
  return cudaSuccess;
}

int cuPointerGetAttribute(void** device_pointer, int, void* pointer) {
  *device_pointer = pointer;
  return ReachableBytes(pointer) > 0 ? cudaSuccess : cudaErrorInvalidValue;
}

int cuLaunchKernelEx(void*, void* kernel) {
  Count("compiled_launches");
  return kernel == ContextHandle() ? cudaSuccess : cudaErrorInvalidResourceHandle;
}

#define GG_IGNORED(name) \
  int name() {           \
    return cudaSuccess;  \
  }

GG_IGNORED(cuCtxSetCurrent)
GG_IGNORED(cuFuncSetAttribute)
GG_IGNORED(cuFuncSetCacheConfig)
GG_IGNORED(cuModuleUnload)

// The loader needs these, but nothing is expected to call them.
#define GG_MISSING(name)                      \
  int name() {                                \
    Fail("gap", #name " is not implemented"); \
  }

GG_MISSING(cuCtxGetLimit)
GG_MISSING(cuCtxSetLimit)
GG_MISSING(cuDevicePrimaryCtxRetain)
GG_MISSING(cuLaunchCooperativeKernel)
GG_MISSING(cuLaunchKernel)
GG_MISSING(cuLinkAddData_v2)
GG_MISSING(cuLinkComplete)
GG_MISSING(cuLinkCreate_v2)
GG_MISSING(cuModuleLoad)
GG_MISSING(cuModuleLoadDataEx)
GG_MISSING(cuOccupancyMaxActiveBlocksPerMultiprocessor)
GG_MISSING(cuStreamIsCapturing)
GG_MISSING(cuTensorMapEncodeTiled)

}  // extern "C"
// NOLINTEND(readability-identifier-naming)

}  // namespace gg::mock_cuda
