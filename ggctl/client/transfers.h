// SPDX-License-Identifier: Apache-2.0
//
// Files on their way between this machine and the coordinator.
// Thread-safety: for the main thread.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_TRANSFERS_H_
#define GOSSIPGRAD_GGCTL_CLIENT_TRANSFERS_H_

#include <string>
#include <vector>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "files/client.h"
#include "files/selection.h"
#include "ggctl/client/session.h"

namespace gg {

// For a `client` that has made a call. Shows the progress of long transfers.
FileClientOptions TransferOptions(Session& session, const JobClient& client);

// What `submit --upload` sends.
struct PackedDirectory {
  std::string source;  // absolute, and ends in "/"
  FileSelection selection;

  ArtifactReader archive;
  std::string sha256;
};
absl::StatusOr<PackedDirectory> PackDirectory(const std::string& directory);

// kInvalidArgument: the command runs a Python file that the workers would not get.
absl::Status CheckScriptIsPacked(const ScriptSpec& script, const PackedDirectory& packed);

// Writes the model to `path`, and says so. A directory also gets the files of `shards`.
absl::Status PullModel(Session& session, const JobClient& client, const Artifact& model,
                       const std::string& path, const std::vector<Artifact>& shards = {});

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_TRANSFERS_H_
