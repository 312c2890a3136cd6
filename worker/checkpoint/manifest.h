// SPDX-License-Identifier: Apache-2.0
//
// What belongs to a replica in a checkpoint beside its tensors: where the run stands, and the files with their checksums. JSON, with a
// checksum of its own (worker/checkpoint/README.md).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_CHECKPOINT_MANIFEST_H_
#define GOSSIPGRAD_WORKER_CHECKPOINT_MANIFEST_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/ids.h"
#include "worker/train/snapshot.h"
#include "worker/train/training_state.h"

namespace gg {

struct CheckpointFile {
  std::string name;  // in the folder of the manifest
  uint64_t bytes = 0;
  uint64_t checksum = 0;  // XXH3-64
  friend bool operator==(const CheckpointFile&, const CheckpointFile&) = default;
};

struct CheckpointManifest {
  std::string job;  // its name
  Rank replica = 0;
  int workers = 1;  // of the view that the replica is of
  // Above 0: only so many of the workers write, and each replica is enough to resume from.
  int writers = 0;
  double epochs = 0;              // that it has done, with fraction
  uint64_t data_fingerprint = 0;  // of what it was trained on
  int64_t samples = 0;            // of the training set
  std::vector<CheckpointFile> files;
  std::optional<Recipe> recipe;  // release 0.1.0 wrote none
  // Of the standing without what others count: batches and who has the model.
  TrainingState state;
};

std::string WriteManifest(const CheckpointManifest& manifest);
// kDataLoss: no such text, or a damaged one. kFailedPrecondition: of a newer version.
absl::StatusOr<CheckpointManifest> ReadManifest(absl::string_view text);

// The text of a manifest around `content`, a JSON object, which need not be a sound one.
std::string SealManifest(absl::string_view content);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CHECKPOINT_MANIFEST_H_
