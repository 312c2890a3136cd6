// SPDX-License-Identifier: Apache-2.0
//
// NVIDIA GPUs of this machine: whether a worker can compute on them.
// Thread-safety: a pure function, and one that reads the system, which may hang with a GPU that is out of order.
#ifndef GOSSIPGRAD_GGCTL_DOCTOR_GPU_H_
#define GOSSIPGRAD_GGCTL_DOCTOR_GPU_H_

#include <optional>

#include "absl/status/statusor.h"
#include "ggctl/doctor/check.h"
#include "platform/gpu/nvml.h"

namespace gg {

struct GpuFacts {
  int on_bus = 0;     // by what they say on the PCI bus, where no driver is needed
  bool cuda = false;  // the part of the driver that computes
  absl::StatusOr<GpuList> shown = absl::UnknownError("not looked for");  // by the part that watches
};
GpuFacts ReadGpus();
Check CheckGpus(const GpuFacts& facts);

// Whether device cuda accepts each visible GPU: its generation, the driver, cuBLAS and cuDNN. Null
// if the driver shows no GPU. It starts CUDA, which can take seconds.
std::optional<absl::Status> ReadCudaSupport();
Check CheckCudaSupport(const absl::Status& support);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DOCTOR_GPU_H_
