// SPDX-License-Identifier: Apache-2.0
#include "tests/support/cuda_on_host/card.h"

#include <sys/eventfd.h>

#include <cstring>
#include <utility>
#include <vector>

#include "core/sync.h"
#include "tests/support/cuda_on_host/gpu.h"
#include "tests/support/cuda_on_host/gpu_memory.h"

namespace gg::cuda_on_host {
namespace {

constexpr size_t kHostPage = 4096;

struct Writes {
  struct Write {
    void* to;
    std::vector<uint8_t> bytes;
  };
  Mutex mu;
  std::vector<Write> unseen ABSL_GUARDED_BY(mu);
  CardTraffic traffic ABSL_GUARDED_BY(mu);
};

Writes& TheWrites() {
  static auto* const writes = new Writes;
  return *writes;
}

CUresult ExportPages(void* handle, CUdeviceptr pointer, size_t bytes, CUmemRangeHandleType type,
                     unsigned long long flags) {
  const bool whole = pointer % kHostPage == 0 && bytes % kHostPage == 0 && bytes > 0;
  if (!whole || !IsGpuMemory(reinterpret_cast<const void*>(pointer)) || flags != 0 ||
      type != CU_MEM_RANGE_HANDLE_TYPE_DMA_BUF_FD) {
    return CUDA_ERROR_INVALID_VALUE;
  }
  *static_cast<int*>(handle) = eventfd(0, EFD_CLOEXEC);
  return CUDA_SUCCESS;
}

}  // namespace

bool IsGpuMemory(const void* address) {
  return TheGpuMemory().Holds(address);
}

void CopyByCard(void* to, const void* from, size_t bytes) {
  if (bytes == 0) return;
  const bool reads = IsGpuMemory(from), writes = IsGpuMemory(to);
  if (!reads && !writes) {
    std::memcpy(to, from, bytes);
    return;
  }
  std::vector<uint8_t> copy(bytes);
  if (reads) {
    const GpuMemory::Access access(TheGpuMemory());
    std::memcpy(copy.data(), from, bytes);
  } else {
    std::memcpy(copy.data(), from, bytes);
  }
  Writes& all = TheWrites();
  MutexLock lock(&all.mu);
  if (reads) all.traffic.read += bytes;
  if (writes) {
    all.traffic.written += bytes;
    all.unseen.push_back({to, std::move(copy)});
  } else {
    std::memcpy(to, copy.data(), bytes);
  }
}

CardTraffic TrafficOfCards() {
  MutexLock lock(&TheWrites().mu);
  return TheWrites().traffic;
}

cudaError_t SeeCardWrites() {
  Writes& all = TheWrites();
  MutexLock lock(&all.mu);
  if (all.unseen.empty()) return cudaSuccess;
  const GpuMemory::Access access(TheGpuMemory());
  for (const Writes::Write& write : std::exchange(all.unseen, {})) {
    std::memcpy(write.to, write.bytes.data(), write.bytes.size());
  }
  return cudaSuccess;
}

cuda::DirectTable Direct() {
  cuda::DirectTable table;
  table.cuMemGetHandleForAddressRange = ExportPages;
  table.cudaGetDevice = [](int* gpu) {
    *gpu = 0;
    return cudaSuccess;
  };
  table.cudaDeviceGetAttribute = [](int* value, cudaDeviceAttr attribute, int) {
    if (attribute == cudaDevAttrGPUDirectRDMAFlushWritesOptions) {
      *value = cudaFlushGPUDirectRDMAWritesOptionHost;
      return cudaSuccess;
    }
    if (attribute != cudaDevAttrGPUDirectRDMAWritesOrdering) return cudaErrorInvalidValue;
    *value = cudaGPUDirectRDMAWritesOrderingNone;
    return cudaSuccess;
  };
  table.cudaDeviceFlushGPUDirectRDMAWrites = [](cudaFlushGPUDirectRDMAWritesTarget,
                                                cudaFlushGPUDirectRDMAWritesScope) {
    return SeeCardWrites();
  };
  return table;
}

}  // namespace gg::cuda_on_host
