// SPDX-License-Identifier: Apache-2.0
//
// What of CUDA lets RDMA cards into the GPU's memory, as a table of functions beside those of libraries.h.
// Thread-safety: values, and thread-safe functions.
#ifndef GOSSIPGRAD_KERNELS_CUDA_BASE_DIRECT_TABLE_H_
#define GOSSIPGRAD_KERNELS_CUDA_BASE_DIRECT_TABLE_H_

#include <cuda.h>
#include <cuda_runtime_api.h>

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/cuda/base/libraries.h"
#include "kernels/direct_memory.h"

namespace gg::cuda {

struct DirectTable {
  // Null: the driver is too old to have it.
  decltype(&::cuMemGetHandleForAddressRange) cuMemGetHandleForAddressRange = nullptr;
  decltype(&::cudaGetDevice) cudaGetDevice = nullptr;
  decltype(&::cudaDeviceGetAttribute) cudaDeviceGetAttribute = nullptr;
  decltype(&::cudaDeviceFlushGPUDirectRDMAWrites) cudaDeviceFlushGPUDirectRDMAWrites = nullptr;
};

// The CUDA runtime that is linked in.
RuntimeTable LinkedRuntime();
// Of that runtime, and of the driver, which is the first of `opened`.
DirectTable LinkedDirectTable(const std::vector<std::shared_ptr<SharedLibrary>>& opened);

// Buffers may outlive the result, not `libraries`. Errors: of the runtime, when it is asked for what this GPU can do.
// If the GPU neither orders cards' writes nor can flush them, the result's Allocate returns kUnimplemented.
absl::StatusOr<std::unique_ptr<DirectMemory>> MakeGpuPages(
    std::shared_ptr<const Libraries> libraries, const DirectTable& table);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_BASE_DIRECT_TABLE_H_
