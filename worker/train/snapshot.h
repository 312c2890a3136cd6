// SPDX-License-Identifier: Apache-2.0
//
// A replica on its way into a checkpoint and back. The workload decides what its files hold; the
// store names them, and keeps their checksums (docs/formats/checkpoints.md).
// Thread-safety: values.
#ifndef GOSSIPGRAD_WORKER_TRAIN_SNAPSHOT_H_
#define GOSSIPGRAD_WORKER_TRAIN_SNAPSHOT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/arena/spill_file.h"

namespace gg {

// Ends of the names of a replica's files.
inline constexpr absl::string_view kModelSuffix = ".safetensors";
inline constexpr absl::string_view kOptimizerSuffix = ".optimizer.safetensors";

// Recipe::model in the checkpoints of a script, whose files only a script can read.
inline constexpr absl::string_view kScriptModel = "script";

// The part of a job that gives a checkpoint's tensors their meaning.
struct Recipe {
  std::string model;                            // built-in name, or the checksum of the file
  uint64_t graph = 0;                           // GraphFingerprint
  std::map<std::string, std::string> settings;  // by path of the job's field, as text
  std::map<std::string, double> rate_factors;   // of every parameter; 0: frozen
  friend bool operator==(const Recipe&, const Recipe&) = default;
};

// Writes one file, whose bytes are the concatenated parts.
using PutFile = absl::FunctionRef<absl::Status(absl::string_view suffix,
                                               absl::Span<const absl::string_view> parts)>;

struct ReplicaSnapshot {
  std::optional<Recipe> recipe;
  // Owns a copy of the replica: another thread calls it while training goes on.
  std::function<absl::Status(PutFile)> write = [](PutFile) { return absl::OkStatus(); };
  // Files that are complete already, with their suffixes. They come before those of `write`.
  std::vector<std::pair<absl::string_view, std::shared_ptr<const SpillFile>>> spilled = {};
};

// A replica whose files have the right checksums.
struct StoredReplica {
  std::string directory;  // of its checkpoint
  std::string model_path;
  std::string optimizer_path;    // "" = it has no such file
  std::optional<Recipe> recipe;  // release 0.1.0 wrote none
  bool of_this_run = false;      // else of spec.checkpoint.resume_from
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_SNAPSHOT_H_
