// SPDX-License-Identifier: Apache-2.0
//
// Fetches the checkpoint of a DDP program, of which each machine has uploaded one part.
// Thread-safety: as that of the client.
#ifndef GOSSIPGRAD_FILES_CHECKPOINT_PARTS_H_
#define GOSSIPGRAD_FILES_CHECKPOINT_PARTS_H_

#include <filesystem>
#include <vector>

#include "absl/status/statusor.h"
#include "files/client.h"

namespace gg {

// A part has these two archives.
inline constexpr char kKeptFiles[] = "kept";
inline constexpr char kWrittenFiles[] = "written";

// Downloads the parts into `directory`. Returns their archives in the order in which to unpack them.
absl::StatusOr<std::vector<std::filesystem::path>> DownloadParts(
    FileClient& client, const std::vector<Artifact>& parts, const std::filesystem::path& directory);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_CHECKPOINT_PARTS_H_
