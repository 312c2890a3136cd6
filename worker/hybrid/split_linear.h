// SPDX-License-Identifier: Apache-2.0
//
// The training kernel of a linear layer that a group has split. To the network it looks like the
// whole layer on this worker's batch, but it reads only this worker's slice of the parameters:
//
//   forward    all-gather x; y of the slice for the group's batch; all-to-all y
//   backward   all-to-all dy; dw and a part of dx for the group's batch; reduce-scatter dx
//
// The gradient of the slice is the mean over the group; the rest of the layer's is not written.
// Errors: those of the device and of GroupLink::Swap.
// Thread-safety: as Kernel.
#ifndef GOSSIPGRAD_WORKER_HYBRID_SPLIT_LINEAR_H_
#define GOSSIPGRAD_WORKER_HYBRID_SPLIT_LINEAR_H_

#include <cstddef>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "kernels/kernel.h"
#include "worker/hybrid/group_link.h"
#include "worker/nn/network.h"
#include "worker/train/phase_timer.h"

namespace gg {

// All borrowed; they must outlive the kernel.
struct SplitLinearParts {
  Device* device = nullptr;  // uses host memory
  ParamArena* arena = nullptr;
  GroupLink* link = nullptr;  // with buffers of SwapFloatsOf the layer, or more
  absl::Duration timeout;     // of one swap
  ExchangeStats* stats = nullptr;
  PhaseTimer* phases = nullptr;
};

size_t SwapFloatsOf(const LinearLayer& layer, int group_size);

absl::StatusOr<std::unique_ptr<Kernel>> MakeSplitLinear(const LinearLayer& layer,
                                                        const SplitLinearParts& parts);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_HYBRID_SPLIT_LINEAR_H_
