// SPDX-License-Identifier: Apache-2.0
#include "rdma/gpu_memory.h"

#include <unistd.h>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg::rdma {
namespace {

using Way = GpuReach::Way;

// What a card's driver says of addresses that it does not know helps nobody where the module is simply not there.
std::string WhyNoPeerMemory(const absl::Status& status, const std::string& modules) {
  for (const char* const name : {"nvidia_peermem", "nv_peer_mem"}) {
    if (access(absl::StrCat(modules, "/", name).c_str(), F_OK) == 0) {
      return absl::StrCat("peer memory is refused: ", status.message());
    }
  }
  return "nvidia_peermem is not loaded (modprobe nvidia-peermem)";
}

}  // namespace

std::string TextOf(const GpuReach& reach) {
  const char* const way = reach.way == Way::kDmaBuf       ? "dma-buf"
                          : reach.way == Way::kPeerMemory ? "peer memory"
                                                          : "pinned host memory";
  return reach.why.empty() ? way : absl::StrCat(way, ", because ", reach.why);
}

absl::StatusOr<std::unique_ptr<MemoryRegion>> RegisterGpuPages(
    const std::shared_ptr<Context>& context, Way way, const GpuPages& pages, Access access) {
  if (way == Way::kPeerMemory) return MemoryRegion::Register(context, pages.memory, access);
  if (way == Way::kPinned) {
    return absl::FailedPreconditionError(
        absl::StrCat(context->device(), " does not reach the GPU's memory"));
  }
  GG_ASSIGN_OR_RETURN(const int dma_buf, pages.dma_buf());
  const auto closed = absl::MakeCleanup([dma_buf] { close(dma_buf); });
  return MemoryRegion::RegisterDmaBuf(context, pages.memory, dma_buf, access);
}

GpuReach FindGpuReach(const std::shared_ptr<Context>& context, const GpuPages& pages,
                      const std::string& modules) {
  const auto attempt = [&](Way way) {
    return RegisterGpuPages(context, way, pages, Access::kRemoteWrite).status();
  };
  const absl::Status dma_buf = attempt(Way::kDmaBuf);
  if (dma_buf.ok()) return {.way = Way::kDmaBuf, .why = ""};
  const std::string no_dma_buf = absl::StrCat("there is no dma-buf: ", dma_buf.message());
  const absl::Status peer_memory = attempt(Way::kPeerMemory);
  if (peer_memory.ok()) return {.way = Way::kPeerMemory, .why = no_dma_buf};
  return {.way = Way::kPinned,
          .why = absl::StrCat(no_dma_buf, ", and ", WhyNoPeerMemory(peer_memory, modules))};
}

}  // namespace gg::rdma
