// SPDX-License-Identifier: Apache-2.0
//
// The outer optimizer's state as one more file of a replica, whatever its workload is
// (worker/checkpoint/README.md).
// Thread-safety: for the training thread, between steps. Errors name the path, or are the device's.
#ifndef GOSSIPGRAD_WORKER_CHECKPOINT_OUTER_STATE_H_
#define GOSSIPGRAD_WORKER_CHECKPOINT_OUTER_STATE_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kernels/device.h"
#include "worker/arena/param_arena.h"
#include "worker/train/snapshot.h"

namespace gg {

inline constexpr absl::string_view kOuterSuffix = ".outer.safetensors";

// `snapshot`, which then also writes a copy of the arena's outer state, if it has one.
absl::StatusOr<ReplicaSnapshot> WithOuterState(ReplicaSnapshot snapshot, Device& device,
                                               Stream& stream, ParamArena& arena);

// After the weights have been restored. `path`: "" if the replica has no such file. `wanted`: the job
// has an outer optimizer. A parameter that the file lacks begins at its weights, without momentum.
// Returns a sentence for the user if the job adds or removes the optimizer, else "".
// kDataLoss: a tensor has another size.
absl::StatusOr<std::string> RestoreOuterState(const std::string& path, bool wanted, Device& device,
                                              Stream& stream, ParamArena& arena);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CHECKPOINT_OUTER_STATE_H_
