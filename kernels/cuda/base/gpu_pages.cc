// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/base/gpu_pages.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/direct_table.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/base/memory.h"

namespace gg::cuda {
namespace {

constexpr size_t kPage = DirectMemory::kPageBytes;

// cudaMalloc gives small pieces anywhere.
class WholePages final : public Buffer {
 public:
  WholePages(std::unique_ptr<Buffer> around, size_t bytes)
      : around_(std::move(around)), bytes_(bytes) {
    const auto begin = reinterpret_cast<uintptr_t>(around_->data());
    data_ = reinterpret_cast<void*>((begin + kPage - 1) / kPage * kPage);
  }
  void* data() override { return data_; }
  size_t bytes() const override { return bytes_; }

 private:
  const std::unique_ptr<Buffer> around_;
  const size_t bytes_;
  void* data_ = nullptr;
};

class GpuPages final : public DirectMemory {
 public:
  GpuPages(std::shared_ptr<const Libraries> libraries, const DirectTable& table, bool ordered,
           bool can_flush)
      : libraries_(std::move(libraries)), table_(table), ordered_(ordered), can_flush_(can_flush) {}

  absl::StatusOr<std::unique_ptr<Buffer>> Allocate(size_t bytes) override {
    if (!ordered_ && !can_flush_) {
      return absl::UnimplementedError(
          "this GPU neither orders GPUDirect RDMA writes nor can flush them, so messages use "
          "pinned host memory");
    }
    const size_t whole = (bytes + kPage - 1) / kPage * kPage;
    GG_ASSIGN_OR_RETURN(auto around, AllocateOnGpu(libraries_->runtime, whole + kPage));
    return std::make_unique<WholePages>(std::move(around), whole);
  }

  absl::StatusOr<int> Export(absl::Span<uint8_t> pages) override {
    const auto get_handle = table_.cuMemGetHandleForAddressRange;
    if (get_handle == nullptr) {
      return absl::UnimplementedError(
          "the NVIDIA driver is older than 515 and has no cuMemGetHandleForAddressRange");
    }
    int dma_buf = -1;
    const CUresult result =
        get_handle(&dma_buf, reinterpret_cast<CUdeviceptr>(pages.data()), pages.size(),
                   CU_MEM_RANGE_HANDLE_TYPE_DMA_BUF_FD, /*flags=*/0);
    if (result == CUDA_SUCCESS) return dma_buf;
    if (result == CUDA_ERROR_NOT_SUPPORTED) {
      return absl::UnimplementedError(
          "the NVIDIA driver has none for this GPU: that takes its open kernel modules and Linux "
          "5.12 or later");
    }
    return absl::InternalError(absl::StrCat("cuMemGetHandleForAddressRange of ", pages.size(),
                                            " bytes: error ", static_cast<int>(result)));
  }

  absl::Status SeeWrites() override {
    if (ordered_) return absl::OkStatus();
    GG_CUDA_CALL(table_.cudaDeviceFlushGPUDirectRDMAWrites,
                 cudaFlushGPUDirectRDMAWritesTargetCurrentDevice,
                 cudaFlushGPUDirectRDMAWritesToOwner);
    return absl::OkStatus();
  }

 private:
  const std::shared_ptr<const Libraries> libraries_;
  const DirectTable table_;
  const bool ordered_;  // the GPU itself takes what cards write before the news of it
  const bool can_flush_;
};

}  // namespace

DirectTable LinkedDirectTable(const std::vector<std::shared_ptr<SharedLibrary>>& opened) {
  DirectTable table{.cudaGetDevice = &::cudaGetDevice,
                    .cudaDeviceGetAttribute = &::cudaDeviceGetAttribute,
                    .cudaDeviceFlushGPUDirectRDMAWrites = &::cudaDeviceFlushGPUDirectRDMAWrites};
  opened.front()
      ->Resolve("cuMemGetHandleForAddressRange", table.cuMemGetHandleForAddressRange)
      .IgnoreError();
  return table;
}

absl::StatusOr<std::unique_ptr<DirectMemory>> MakeGpuPages(
    std::shared_ptr<const Libraries> libraries, const DirectTable& table) {
  int gpu = 0, ordering = 0, flushes = 0;
  GG_CUDA_CALL(table.cudaGetDevice, &gpu);
  GG_CUDA_CALL(table.cudaDeviceGetAttribute, &ordering, cudaDevAttrGPUDirectRDMAWritesOrdering,
               gpu);
  GG_CUDA_CALL(table.cudaDeviceGetAttribute, &flushes, cudaDevAttrGPUDirectRDMAFlushWritesOptions,
               gpu);
  return std::make_unique<GpuPages>(std::move(libraries), table,
                                    ordering >= cudaGPUDirectRDMAWritesOrderingOwner,
                                    (flushes & cudaFlushGPUDirectRDMAWritesOptionHost) != 0);
}

absl::StatusOr<std::unique_ptr<DirectMemory>> OpenGpuPages() {
  auto libraries = std::make_shared<Libraries>();
  DriverTable driver;
  GG_RETURN_IF_ERROR(OpenDriver("libcuda.so.1", driver, libraries->opened));
  GG_RETURN_IF_ERROR(CheckGpu(driver));
  libraries->runtime = LinkedRuntime();
  const DirectTable table = LinkedDirectTable(libraries->opened);
  return MakeGpuPages(std::move(libraries), table);
}

}  // namespace gg::cuda
