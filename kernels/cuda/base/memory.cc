// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/base/memory.h"

#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/errors.h"

namespace gg::cuda {
namespace {

// What both kinds refuse before the driver sees it: no machine has so much.
constexpr size_t kMostBytes = size_t{1} << 46;

class CudaBuffer final : public Buffer {
 public:
  using Free = cudaError_t (*)(void*);

  CudaBuffer(void* data, size_t bytes, Free free) : data_(data), bytes_(bytes), free_(free) {}
  // An error of what ran before may show here; whoever waits for the stream reports it.
  ~CudaBuffer() override { (void)free_(data_); }
  CudaBuffer(const CudaBuffer&) = delete;
  CudaBuffer& operator=(const CudaBuffer&) = delete;

  void* data() override { return data_; }
  size_t bytes() const override { return bytes_; }

 private:
  void* const data_;
  const size_t bytes_;
  const Free free_;
};

absl::Status TooMuch(size_t bytes, absl::string_view of, absl::string_view why) {
  return absl::ResourceExhaustedError(
      absl::StrCat("no ", of, " for a buffer of ", bytes, " bytes: ", why));
}

}  // namespace

absl::StatusOr<std::unique_ptr<Buffer>> AllocateOnGpu(const RuntimeTable& runtime, size_t bytes) {
  if (bytes > kMostBytes) return TooMuch(bytes, "GPU memory", "no GPU has that much");
  void* data = nullptr;
  const size_t reserved = std::max<size_t>(bytes, 1);
  if (const cudaError_t error = runtime.cudaMalloc(&data, reserved); error != cudaSuccess) {
    size_t free = 0, total = 0;
    const bool known = runtime.cudaMemGetInfo(&free, &total) == cudaSuccess;
    const absl::Status status = StatusOf(error, "cudaMalloc");
    if (!absl::IsResourceExhausted(status) || !known) return status;
    return TooMuch(bytes, "GPU memory", absl::StrCat(free, " of ", total, " are free"));
  }
  auto buffer = std::make_unique<CudaBuffer>(data, bytes, runtime.cudaFree);
  // On the null stream, which other streams of this program do not wait for: so wait here.
  GG_CUDA_CALL(runtime.cudaMemsetAsync, data, 0, reserved, nullptr);
  GG_CUDA_CALL(runtime.cudaStreamSynchronize, nullptr);
  return buffer;
}

absl::StatusOr<std::unique_ptr<Buffer>> AllocatePinned(const RuntimeTable& runtime, size_t bytes) {
  if (bytes > kMostBytes) return TooMuch(bytes, "pinned memory", "no machine has that much");
  void* data = nullptr;
  const size_t reserved = std::max<size_t>(bytes, 1);
  const cudaError_t error =
      runtime.cudaHostAlloc(&data, reserved, cudaHostAllocPortable | cudaHostAllocMapped);
  if (const absl::Status status = StatusOf(error, "cudaHostAlloc"); !status.ok()) {
    if (!absl::IsResourceExhausted(status)) return status;
    return TooMuch(bytes, "pinned memory", "the system cannot pin more");
  }
  std::memset(data, 0, reserved);
  return std::make_unique<CudaBuffer>(data, bytes, runtime.cudaFreeHost);
}

}  // namespace gg::cuda
