// SPDX-License-Identifier: Apache-2.0
//
// A network's replica as the safetensors files of a checkpoint (docs/formats/checkpoints.md).
// Thread-safety: pure functions but for the files. Errors name the path.
#ifndef GOSSIPGRAD_WORKER_ENGINE_STATE_REPLICA_FILES_H_
#define GOSSIPGRAD_WORKER_ENGINE_STATE_REPLICA_FILES_H_

#include <optional>

#include "absl/status/statusor.h"
#include "model/graph.h"
#include "worker/engine/state/replica_copy.h"
#include "worker/train/snapshot.h"

namespace gg {

ReplicaSnapshot SnapshotOf(ReplicaCopy copy, std::optional<Recipe> recipe = std::nullopt);

// `like`: the network that is to take it. kInvalidArgument: the files are of another one, with the
// differences.
absl::StatusOr<ReplicaCopy> ReadReplica(const StoredReplica& stored, const model::Graph& like);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_STATE_REPLICA_FILES_H_
