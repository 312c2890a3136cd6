// SPDX-License-Identifier: Apache-2.0
//
// Memory that a device may read and write. Registering costs far more than a copy of a small message: do it once.
//
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_RDMA_MEMORY_REGION_H_
#define GOSSIPGRAD_RDMA_MEMORY_REGION_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "rdma/context.h"

struct ibv_mr;  // NOLINT(readability-identifier-naming): the library's name

namespace gg::rdma {

enum class Access {
  kLocal,        // sent from, received into
  kRemoteWrite,  // also written by every peer that knows the remote key
};

class MemoryRegion {
 public:
  // `memory`, not empty, outlives the region. kResourceExhausted: the process may not lock so much (memlock.h says more), or the
  // device has no room.
  static absl::StatusOr<std::unique_ptr<MemoryRegion>> Register(std::shared_ptr<Context> context,
                                                                absl::Span<uint8_t> memory,
                                                                Access access);
  // The same for memory that is not the host's: `memory` are its addresses there, in whole pages, and `dma_buf` a file descriptor that
  // stands for all of it, needed during the call alone. kUnimplemented: libibverbs, kernel or device know nothing of dma-bufs.
  static absl::StatusOr<std::unique_ptr<MemoryRegion>> RegisterDmaBuf(
      std::shared_ptr<Context> context, absl::Span<uint8_t> memory, int dma_buf, Access access);
  // No work request that uses it is under way.
  ~MemoryRegion();
  MemoryRegion(const MemoryRegion&) = delete;
  MemoryRegion& operator=(const MemoryRegion&) = delete;

  absl::Span<uint8_t> memory() const { return memory_; }
  bool Contains(absl::Span<const uint8_t> part) const {
    return part.data() >= memory_.data() &&
           part.data() + part.size() <= memory_.data() + memory_.size();
  }
  uint32_t local_key() const;
  uint32_t remote_key() const;

 private:
  static absl::StatusOr<std::unique_ptr<MemoryRegion>> Made(std::shared_ptr<Context> context,
                                                            absl::Span<uint8_t> memory,
                                                            ibv_mr* region);
  MemoryRegion(std::shared_ptr<Context> context, absl::Span<uint8_t> memory, ibv_mr* region)
      : context_(std::move(context)), memory_(memory), region_(region) {}

  const std::shared_ptr<Context> context_;
  const absl::Span<uint8_t> memory_;
  ibv_mr* const region_;
};

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_MEMORY_REGION_H_
