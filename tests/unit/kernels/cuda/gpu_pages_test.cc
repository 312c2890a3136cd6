// SPDX-License-Identifier: Apache-2.0
//
// What is said where the driver lets no network card into the GPU's memory, and when a card's writes must be asked for.
#include <cstdlib>

#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "kernels/cuda/base/direct_table.h"

namespace gg::cuda {
namespace {

int flushes = 0;

// Of a GPU with this order of cards' writes, and a driver that answers so.
template <int kOrdering, CUresult kResult, int kFlush = cudaFlushGPUDirectRDMAWritesOptionHost>
std::unique_ptr<DirectMemory> Pages(bool old_driver = false) {
  DirectTable table;
  if (!old_driver) {
    table.cuMemGetHandleForAddressRange = [](void* handle, CUdeviceptr, size_t,
                                             CUmemRangeHandleType, unsigned long long) {
      *static_cast<int*>(handle) = 17;
      return kResult;
    };
  }
  table.cudaGetDevice = [](int* gpu) {
    *gpu = 0;
    return cudaSuccess;
  };
  table.cudaDeviceGetAttribute = [](int* value, cudaDeviceAttr attribute, int) {
    *value = attribute == cudaDevAttrGPUDirectRDMAWritesOrdering ? kOrdering : kFlush;
    return cudaSuccess;
  };
  table.cudaDeviceFlushGPUDirectRDMAWrites = [](cudaFlushGPUDirectRDMAWritesTarget,
                                                cudaFlushGPUDirectRDMAWritesScope) {
    ++flushes;
    return (kFlush & cudaFlushGPUDirectRDMAWritesOptionHost) != 0 ? cudaSuccess
                                                                  : cudaErrorNotSupported;
  };
  auto libraries = std::make_shared<Libraries>();
  libraries->runtime.cudaMalloc = [](void** pointer, size_t bytes) {
    *pointer = std::malloc(bytes);
    return cudaSuccess;
  };
  libraries->runtime.cudaFree = [](void* pointer) {
    std::free(pointer);
    return cudaSuccess;
  };
  libraries->runtime.cudaMemsetAsync = [](void*, int, size_t, cudaStream_t) { return cudaSuccess; };
  libraries->runtime.cudaStreamSynchronize = [](cudaStream_t) { return cudaSuccess; };
  return MakeGpuPages(libraries, table).value();
}

void ExpectNone(const std::unique_ptr<DirectMemory>& pages, absl::StatusCode code,
                const char* part) {
  const absl::Status status = pages->Export({}).status();
  EXPECT_EQ(status.code(), code) << status;
  EXPECT_TRUE(absl::StrContains(status.message(), part)) << status;
}

TEST(GpuPages, WithoutADmaBufTheReasonIsSaid) {
  EXPECT_EQ((Pages<0, CUDA_SUCCESS>()->Export({}).value()), 17);
  ExpectNone(Pages<0, CUDA_SUCCESS>(/*old_driver=*/true), absl::StatusCode::kUnimplemented,
             "older than 515");
  ExpectNone(Pages<0, CUDA_ERROR_NOT_SUPPORTED>(), absl::StatusCode::kUnimplemented,
             "open kernel modules");
  ExpectNone(Pages<0, CUDA_ERROR_INVALID_VALUE>(), absl::StatusCode::kInternal, "error 1");
}

TEST(GpuPages, WritesAreAskedForWhereTheGpuDoesNotOrderThem) {
  flushes = 0;
  EXPECT_TRUE((Pages<cudaGPUDirectRDMAWritesOrderingOwner, CUDA_SUCCESS>()->SeeWrites().ok()));
  EXPECT_EQ(flushes, 0);
  EXPECT_TRUE((Pages<cudaGPUDirectRDMAWritesOrderingNone, CUDA_SUCCESS>()->SeeWrites().ok()));
  EXPECT_EQ(flushes, 1);
}

TEST(GpuPages, AGpuThatCannotSeeWritesOffersNoMemory) {
  constexpr int kUnordered = cudaGPUDirectRDMAWritesOrderingNone;
  constexpr int kOnlyInStreams = cudaFlushGPUDirectRDMAWritesOptionMemOps;
  const absl::Status none = Pages<kUnordered, CUDA_SUCCESS, kOnlyInStreams>()->Allocate(1).status();
  EXPECT_TRUE(absl::IsUnimplemented(none)) << none;
  EXPECT_TRUE(absl::StrContains(none.message(), "pinned host memory")) << none;
  const auto flushing = Pages<kUnordered, CUDA_SUCCESS>();
  EXPECT_TRUE(flushing->Allocate(1).ok());
  const auto ordering = Pages<cudaGPUDirectRDMAWritesOrderingOwner, CUDA_SUCCESS, 0>();
  EXPECT_TRUE(ordering->Allocate(1).ok());
}

}  // namespace
}  // namespace gg::cuda
