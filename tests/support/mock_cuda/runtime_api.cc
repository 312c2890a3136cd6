// SPDX-License-Identifier: Apache-2.0
//
// The functions of libcudart that torch calls.
#include <cuda_runtime_api.h>
#include <dlfcn.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "tests/support/mock_cuda/devices.h"
#include "tests/support/mock_cuda/memory.h"
#include "tests/support/mock_cuda/report.h"
#include "tests/support/mock_cuda/timeline.h"

namespace gg::mock_cuda {
namespace {

// These are an A100's.
constexpr int kMajorVersion = 8;
constexpr int kMultiprocessors = 108;
constexpr int kSharedMemoryBytes = 166'912;
constexpr int kWarpSize = 32;

thread_local cudaError_t last_error = cudaSuccess;

cudaError_t Refuse(cudaError_t error) {
  last_error = error;
  return error;
}

cudaError_t Unsupported() {
  return cudaErrorNotSupported;
}

Event& EventOf(cudaEvent_t handle) {
  return *reinterpret_cast<Event*>(handle);
}

void WaitAndRelease(void* pointer) {
  const int before = CurrentDevice();
  for (int device = 0; device < DeviceCount(); ++device) {
    SetCurrentDevice(device);
    if (HasContext(device)) timeline().WaitForDevice();
  }
  SetCurrentDevice(before);
  timeline().Reuse(pointer, ReachableBytes(pointer));
  Release(pointer);
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming)
extern "C" {

// Devices and errors.

cudaError_t cudaGetDeviceCount(int* count) {
  *count = DeviceCount();
  return *count > 0 ? cudaSuccess : cudaErrorNoDevice;
}

cudaError_t cudaGetDevice(int* device) {
  *device = CurrentDevice();
  return cudaSuccess;
}

cudaError_t cudaSetDevice(int device) {
  if (device < 0 || device >= DeviceCount()) return Refuse(cudaErrorInvalidDevice);
  SetCurrentDevice(device);
  EnsureContext();
  return cudaSuccess;
}

cudaError_t cudaGetDeviceProperties(cudaDeviceProp* gpu, int device) {
  *gpu = {};
  const GpuId id = IdOf(device);
  std::memcpy(gpu->uuid.bytes, &id, sizeof id);
  std::snprintf(gpu->name, sizeof gpu->name, "Mock A100");
  gpu->totalGlobalMem = CapacityBytes();
  gpu->major = kMajorVersion;
  gpu->multiProcessorCount = kMultiprocessors;
  gpu->warpSize = kWarpSize;
  gpu->maxThreadsPerBlock = 1024;
  gpu->maxThreadsPerMultiProcessor = 2048;
  gpu->regsPerMultiprocessor = 65'536;
  return cudaSuccess;
}

cudaError_t cudaDeviceGetAttribute(int* value, cudaDeviceAttr attribute, int) {
  *value = 0;
  if (attribute == cudaDevAttrComputeCapabilityMajor) *value = kMajorVersion;
  if (attribute == cudaDevAttrMultiProcessorCount) *value = kMultiprocessors;
  if (attribute == cudaDevAttrMaxSharedMemoryPerBlockOptin) *value = kSharedMemoryBytes;
  if (attribute == cudaDevAttrWarpSize) *value = kWarpSize;
  return cudaSuccess;
}

cudaError_t cudaDeviceCanAccessPeer(int* can, int, int) {
  *can = 0;
  return cudaSuccess;
}

cudaError_t cudaDeviceSynchronize() {
  timeline().WaitForDevice();
  return cudaSuccess;
}

cudaError_t cudaDriverGetVersion(int* version) {
  *version = CUDART_VERSION;
  return cudaSuccess;
}

cudaError_t cudaGetDriverEntryPointByVersion(const char* name, void** function, unsigned,
                                             unsigned long long,
                                             cudaDriverEntryPointQueryResult* status) {
  *function = dlsym(RTLD_DEFAULT, name);
  if (*function == nullptr) *function = reinterpret_cast<void*>(Unsupported);
  if (status != nullptr) *status = cudaDriverEntryPointSuccess;
  return cudaSuccess;
}

cudaError_t cudaGetLastError() {
  return std::exchange(last_error, cudaSuccess);
}

cudaError_t cudaPeekAtLastError() {
  return last_error;
}

cudaError_t __cudaPushCallConfiguration() {
  Report("gap", "torch launches a compiled kernel");
  return Refuse(cudaErrorNotSupported);
}

// Streams. None ever captures a graph.

cudaError_t cudaDeviceGetStreamPriorityRange(int* least, int* greatest) {
  *least = 0;
  *greatest = -5;
  return cudaSuccess;
}

cudaError_t cudaStreamCreateWithPriority(cudaStream_t* stream, unsigned, int priority) {
  *stream = reinterpret_cast<cudaStream_t>(&timeline().NewStream(priority));
  return cudaSuccess;
}

cudaError_t cudaStreamDestroy(cudaStream_t) {
  return cudaSuccess;
}

cudaError_t cudaStreamGetPriority(cudaStream_t stream, int* priority) {
  *priority = timeline().Resolve(stream).priority;
  return cudaSuccess;
}

cudaError_t cudaThreadExchangeStreamCaptureMode(cudaStreamCaptureMode*) {
  return cudaSuccess;
}

cudaError_t cudaStreamIsCapturing(cudaStream_t stream, cudaStreamCaptureStatus* status) {
  timeline().Resolve(stream);  // This makes a context, as CUDA does.
  *status = cudaStreamCaptureStatusNone;
  return cudaSuccess;
}

cudaError_t cudaStreamGetCaptureInfo(cudaStream_t stream, cudaStreamCaptureStatus* status,
                                     unsigned long long*, cudaGraph_t*, const cudaGraphNode_t**,
                                     const cudaGraphEdgeData**, size_t*) {
  return cudaStreamIsCapturing(stream, status);
}

cudaError_t cudaStreamSynchronize(cudaStream_t stream) {
  timeline().WaitForStream(timeline().Resolve(stream));
  return cudaSuccess;
}

cudaError_t cudaStreamQuery(cudaStream_t stream) {
  return cudaStreamSynchronize(stream);
}

cudaError_t cudaStreamWaitEvent(cudaStream_t stream, cudaEvent_t event, unsigned) {
  timeline().StreamWaits(timeline().Resolve(stream), EventOf(event));
  return cudaSuccess;
}

// Events.

cudaError_t cudaEventCreateWithFlags(cudaEvent_t* event, unsigned flags) {
  const bool has_timing = (flags & cudaEventDisableTiming) == 0;
  *event = reinterpret_cast<cudaEvent_t>(new Event{EnsureContext(), has_timing});
  return cudaSuccess;
}

cudaError_t cudaEventDestroy(cudaEvent_t event) {
  delete &EventOf(event);
  return cudaSuccess;
}

cudaError_t cudaEventRecord(cudaEvent_t event, cudaStream_t handle) {
  Stream& stream = timeline().Resolve(handle);
  if (EventOf(event).device != stream.device) return Refuse(cudaErrorInvalidResourceHandle);
  timeline().Record(stream, EventOf(event));
  return cudaSuccess;
}

cudaError_t cudaEventRecordWithFlags(cudaEvent_t event, cudaStream_t stream, unsigned) {
  return cudaEventRecord(event, stream);
}

cudaError_t cudaEventSynchronize(cudaEvent_t event) {
  timeline().WaitForEvent(EventOf(event));
  return cudaSuccess;
}

cudaError_t cudaEventQuery(cudaEvent_t event) {
  return timeline().Poll(EventOf(event)) ? cudaSuccess : cudaErrorNotReady;
}

cudaError_t cudaEventElapsedTime(float* milliseconds, cudaEvent_t begin, cudaEvent_t end) {
  for (cudaEvent_t event : {begin, end}) {
    if (!EventOf(event).has_timing) return Refuse(cudaErrorInvalidResourceHandle);
    if (!timeline().Poll(EventOf(event))) return cudaErrorNotReady;
  }
  *milliseconds = 1000 * (EventOf(end).clock.seconds - EventOf(begin).clock.seconds);
  return cudaSuccess;
}

// Memory.

cudaError_t cudaMemGetInfo(size_t* free, size_t* total) {
  *free = FreeBytes(EnsureContext());
  *total = CapacityBytes();
  return cudaSuccess;
}

cudaError_t cudaMalloc(void** pointer, size_t bytes) {
  *pointer = Allocate(EnsureContext(), bytes);
  return *pointer != nullptr ? cudaSuccess : Refuse(cudaErrorMemoryAllocation);
}

cudaError_t cudaFree(void* pointer) {
  WaitAndRelease(pointer);
  return cudaSuccess;
}

cudaError_t cudaHostRegister(void* host, size_t bytes, unsigned) {
  EnsureContext();
  if (bytes == 0) return Refuse(cudaErrorInvalidValue);
  if (!Pin(host, bytes)) return Refuse(cudaErrorHostMemoryAlreadyRegistered);
  Count("registered_bytes", bytes);
  return cudaSuccess;
}

cudaError_t cudaHostUnregister(void* host) {
  EnsureContext();
  const int64_t bytes = ReachableBytes(host);
  if (bytes == 0) return Refuse(cudaErrorHostMemoryNotRegistered);
  Count("registered_bytes", -bytes);
  WaitAndRelease(host);
  return cudaSuccess;
}

cudaError_t cudaHostAlloc(void** host, size_t bytes, unsigned) {
  EnsureContext();
  *host = valloc(bytes);
  if (!Pin(*host, bytes)) Fail("fault", "memory was unmapped while it was pinned");
  return cudaSuccess;
}

cudaError_t cudaFreeHost(void* host) {
  WaitAndRelease(host);
  std::free(host);
  return cudaSuccess;
}

cudaError_t cudaPointerGetAttributes(cudaPointerAttributes* attributes, const void* pointer) {
  *attributes = {};
  if (ReachableBytes(pointer) == 0) return cudaSuccess;
  attributes->type = DeviceOf(pointer) == kHost ? cudaMemoryTypeHost : cudaMemoryTypeDevice;
  attributes->device = std::max(DeviceOf(pointer), 0);
  attributes->devicePointer = const_cast<void*>(pointer);
  attributes->hostPointer = const_cast<void*>(pointer);
  return cudaSuccess;
}

cudaError_t cudaMemsetAsync(void* target, int value, size_t bytes, cudaStream_t handle) {
  Stream& stream = timeline().Resolve(handle);
  timeline().Launch(stream);
  timeline().Use(stream, {target, bytes, true, "memset"});
  std::memset(OnHost(target), value, bytes);
  return cudaSuccess;
}

cudaError_t cudaMemcpyAsync(void* target, const void* source, size_t bytes, cudaMemcpyKind,
                            cudaStream_t stream) {
  timeline().Copy(timeline().Resolve(stream), target, source, bytes);
  return cudaSuccess;
}

cudaError_t cudaMemcpy(void* target, const void* source, size_t bytes, cudaMemcpyKind kind) {
  cudaMemcpyAsync(target, source, bytes, kind, nullptr);
  return cudaStreamSynchronize(nullptr);
}

cudaError_t cudaMemcpyPeerAsync(void* target, int, const void* source, int, size_t bytes,
                                cudaStream_t stream) {
  return cudaMemcpyAsync(target, source, bytes, cudaMemcpyDefault, stream);
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)

}  // namespace gg::mock_cuda
