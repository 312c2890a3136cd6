// SPDX-License-Identifier: Apache-2.0
//
// Tries how an RDMA card of this machine reaches the memory of its GPU, as a worker would.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_GGCTL_DOCTOR_GPU_PROBE_H_
#define GOSSIPGRAD_GGCTL_DOCTOR_GPU_PROBE_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "rdma/gpu_memory.h"

namespace gg {

// kUnavailable: there is no GPU that could be used, or this build knows none; says why.
absl::StatusOr<rdma::GpuReach> ProbeGpu(const std::shared_ptr<const rdma::VerbsTable>& verbs,
                                        const std::string& card);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DOCTOR_GPU_PROBE_H_
