// SPDX-License-Identifier: Apache-2.0
//
// The functions behind torch's allocator `backend:cudaMallocAsync`. The process has one pool, which
// caches nothing.
#include <cuda_runtime_api.h>

#include <algorithm>
#include <cstdint>

#include "core/sync.h"
#include "tests/support/mock_cuda/memory.h"
#include "tests/support/mock_cuda/timeline.h"

namespace gg::mock_cuda {
namespace {

struct Pool {
  Mutex mutex;
  uint64_t used_bytes ABSL_GUARDED_BY(mutex) = 0;
  uint64_t peak_bytes ABSL_GUARDED_BY(mutex) = 0;
};
Pool& pool = *new Pool;

bool IsPeak(cudaMemPoolAttr attribute) {
  return attribute == cudaMemPoolAttrUsedMemHigh || attribute == cudaMemPoolAttrReservedMemHigh;
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming)
extern "C" {

cudaError_t cudaDeviceGetDefaultMemPool(cudaMemPool_t* handle, int) {
  *handle = reinterpret_cast<cudaMemPool_t>(&pool);
  return cudaSuccess;
}

cudaError_t cudaMemPoolSetAttribute(cudaMemPool_t, cudaMemPoolAttr attribute, void*) {
  MutexLock lock(&pool.mutex);
  if (IsPeak(attribute)) pool.peak_bytes = pool.used_bytes;
  return cudaSuccess;
}

cudaError_t cudaMemPoolGetAttribute(cudaMemPool_t, cudaMemPoolAttr attribute, void* value) {
  MutexLock lock(&pool.mutex);
  *static_cast<uint64_t*>(value) = IsPeak(attribute) ? pool.peak_bytes : pool.used_bytes;
  return cudaSuccess;
}

cudaError_t cudaMemPoolTrimTo(cudaMemPool_t, size_t) {
  return cudaSuccess;
}

cudaError_t cudaDeviceGetGraphMemAttribute(int, cudaGraphMemAttributeType, void* value) {
  *static_cast<uint64_t*>(value) = 0;
  return cudaSuccess;
}

cudaError_t cudaDeviceSetGraphMemAttribute(int, cudaGraphMemAttributeType, void*) {
  return cudaSuccess;
}

cudaError_t cudaMallocAsync(void** pointer, size_t bytes, cudaStream_t stream) {
  *pointer = Allocate(timeline().Resolve(stream).device, bytes);
  if (*pointer == nullptr) return cudaErrorMemoryAllocation;
  MutexLock lock(&pool.mutex);
  pool.used_bytes += ReachableBytes(*pointer);
  pool.peak_bytes = std::max(pool.peak_bytes, pool.used_bytes);
  return cudaSuccess;
}

cudaError_t cudaFreeAsync(void* pointer, cudaStream_t stream) {
  const size_t bytes = ReachableBytes(pointer);
  timeline().Free(timeline().Resolve(stream), pointer, bytes);
  Release(pointer);
  MutexLock lock(&pool.mutex);
  pool.used_bytes -= bytes;
  return cudaSuccess;
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)

}  // namespace gg::mock_cuda
