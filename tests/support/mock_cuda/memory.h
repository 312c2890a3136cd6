// SPDX-License-Identifier: Apache-2.0
//
// Device memory and pinned memory. A device pointer is a host pointer with the device in its top
// bits, so host code that follows one crashes. Memory that nothing writes costs the host little.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_MEMORY_H_
#define GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_MEMORY_H_

#include <cstddef>
#include <cstdint>

namespace gg::mock_cuda {

inline constexpr int kAddressBits = 48;
inline constexpr int kHost = -1;

// Returns kHost for a pointer of the host.
inline int DeviceOf(const void* pointer) {
  return static_cast<int>(reinterpret_cast<uintptr_t>(pointer) >> kAddressBits) - 1;
}

// Returns where the host finds the bytes.
inline char* OnHost(const void* pointer) {
  return reinterpret_cast<char*>(reinterpret_cast<uintptr_t>(pointer) % (1UL << kAddressBits));
}

size_t CapacityBytes();
size_t FreeBytes(int device);

// Returns null if the device is full. The memory begins with NaN.
void* Allocate(int device, size_t bytes);

// Returns false if the first or the last byte is pinned already.
bool Pin(void* host, size_t bytes);

// Frees or unpins a block.
void Release(void* pointer);

// Returns the bytes from the pointer to the end of its block, or 0 if a GPU cannot reach it.
size_t ReachableBytes(const void* pointer);

}  // namespace gg::mock_cuda

#endif  // GOSSIPGRAD_TESTS_SUPPORT_MOCK_CUDA_MEMORY_H_
