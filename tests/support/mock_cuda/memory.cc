// SPDX-License-Identifier: Apache-2.0
#include "tests/support/mock_cuda/memory.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <map>

#include "core/sync.h"
#include "tests/support/mock_cuda/report.h"

namespace gg::mock_cuda {
namespace {

constexpr size_t kMaxPoisonedBytes = 2 << 20;

struct Blocks {
  Mutex mutex;
  std::map<const void*, size_t> sizes ABSL_GUARDED_BY(mutex);
  std::map<int, size_t> used_bytes ABSL_GUARDED_BY(mutex);  // By device.
};
Blocks& blocks = *new Blocks;

}  // namespace

size_t CapacityBytes() {
  return 1e6 * Setting("MOCK_CUDA_GPU_MB", 40'000);
}

size_t FreeBytes(int device) {
  MutexLock lock(&blocks.mutex);
  return CapacityBytes() - std::min(CapacityBytes(), blocks.used_bytes[device]);
}

void* Allocate(int device, size_t bytes) {
  bytes = std::max<size_t>(bytes, 1);
  MutexLock lock(&blocks.mutex);
  if (blocks.used_bytes[device] + bytes > CapacityBytes()) return nullptr;
  void* host = mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (host == MAP_FAILED) Fail("gap", "the host refuses to map the device's memory");
  std::memset(host, 0xff, std::min(bytes, kMaxPoisonedBytes));
  void* pointer = static_cast<char*>(host) + ((device + 1L) << kAddressBits);
  blocks.sizes[pointer] = bytes;
  blocks.used_bytes[device] += bytes;
  return pointer;
}

bool Pin(void* host, size_t bytes) {
  if (ReachableBytes(host) > 0 || ReachableBytes(OnHost(host) + bytes - 1) > 0) return false;
  MutexLock lock(&blocks.mutex);
  blocks.sizes[host] = bytes;
  return true;
}

void Release(void* pointer) {
  MutexLock lock(&blocks.mutex);
  const auto block = blocks.sizes.extract(pointer);
  if (block.empty() || DeviceOf(pointer) == kHost) return;
  blocks.used_bytes[DeviceOf(pointer)] -= block.mapped();
  munmap(OnHost(pointer), block.mapped());
}

size_t ReachableBytes(const void* pointer) {
  MutexLock lock(&blocks.mutex);
  const auto next = blocks.sizes.upper_bound(pointer);
  if (next == blocks.sizes.begin()) return 0;
  const auto [begin, bytes] = *std::prev(next);
  const size_t offset = static_cast<const char*>(pointer) - static_cast<const char*>(begin);
  return bytes - std::min(bytes, offset);
}

}  // namespace gg::mock_cuda
