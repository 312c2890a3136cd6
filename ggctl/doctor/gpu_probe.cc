// SPDX-License-Identifier: Apache-2.0
#include "ggctl/doctor/gpu_probe.h"

#ifdef GG_HAVE_CUDA
#include "core/status.h"
#include "kernels/cuda/base/gpu_pages.h"
#endif

namespace gg {

#ifdef GG_HAVE_CUDA
absl::StatusOr<rdma::GpuReach> ProbeGpu(const std::shared_ptr<const rdma::VerbsTable>& verbs,
                                        const std::string& card) {
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<DirectMemory> gpu, cuda::OpenGpuPages());
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<Buffer> page, gpu->Allocate(DirectMemory::kPageBytes));
  GG_ASSIGN_OR_RETURN(const std::shared_ptr<rdma::Context> context,
                      rdma::Context::Open(verbs, card));
  const absl::Span<uint8_t> memory(static_cast<uint8_t*>(page->data()), page->bytes());
  return rdma::FindGpuReach(context,
                            {.memory = memory, .dma_buf = [&] { return gpu->Export(memory); }});
}
#else
absl::StatusOr<rdma::GpuReach> ProbeGpu(const std::shared_ptr<const rdma::VerbsTable>&,
                                        const std::string&) {
  return absl::UnavailableError("this ggctl was built without CUDA");
}
#endif

}  // namespace gg
