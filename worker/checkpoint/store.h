// SPDX-License-Identifier: Apache-2.0
//
// Checkpoints as files: the folder of a run has one for each of its checkpoints, and that the replicas that workers have written, each
// with a manifest, which comes last (docs/formats/checkpoints.md). The folder may be shared by all workers, or each has its own.
// Thread-safety: pure functions but for the files; several processes may write into one folder.
// Errors: name the path. kResourceExhausted: the disk is full. kUnknown: the system's message. kDataLoss: damaged or not whole.
#ifndef GOSSIPGRAD_WORKER_CHECKPOINT_STORE_H_
#define GOSSIPGRAD_WORKER_CHECKPOINT_STORE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/checkpoint_id.h"
#include "core/ids.h"
#include "worker/checkpoint/manifest.h"

namespace gg {

// Returns the bytes written. `manifest.files` and its recipe are filled in. What cannot be finished is removed: a full disk needs the room.
absl::StatusOr<uint64_t> WriteReplica(const std::string& run_folder, const CheckpointId& id,
                                      CheckpointManifest manifest, const ReplicaSnapshot& snapshot);

// A checkpoint, and whose replicas have a manifest in it.
struct StoredCheckpoint {
  CheckpointId id;
  std::string folder;
  std::vector<Rank> replicas;  // ascending
};
// The newest first. `folder` is that of a run, or of one checkpoint; none where there are none, or no such folder.
// `folder` itself may have any name: a renamed checkpoint has view 0. Inside a run's directory, a
// renamed one is not listed, and so never deleted.
std::vector<StoredCheckpoint> ListCheckpoints(const std::string& folder);

// Returns the end of a message that names the runs directly below `folder`, or "" if there are none.
std::string AdviceOfRunsIn(const std::string& folder);

// Paths, with the manifest last.
std::vector<std::string> FilesOfReplica(const std::string& run_folder, const CheckpointId& id,
                                        Rank replica);

// Reads none of the files that it lists.
absl::StatusOr<CheckpointManifest> ManifestOf(const StoredCheckpoint& checkpoint, Rank replica);
// Reads every byte of its files.
absl::StatusOr<CheckpointManifest> CheckReplica(const StoredCheckpoint& checkpoint, Rank replica);
StoredReplica Locate(const StoredCheckpoint& checkpoint, const CheckpointManifest& manifest);
// Of the replica's file whose name ends so; "" if it has none.
std::string PathOfFile(const StoredCheckpoint& checkpoint, const CheckpointManifest& manifest,
                       absl::string_view suffix);

// Of the checkpoints before `next`, all that are older than the newest `keep` in which there is a replica, but for the newest of which the
// folder has every replica, or else the most: a nearly full disk may take only parts of all later ones. What cannot be deleted stays.
void DeleteOldCheckpoints(const std::string& run_folder, const CheckpointId& next, int64_t keep);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CHECKPOINT_STORE_H_
