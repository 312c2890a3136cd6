// SPDX-License-Identifier: Apache-2.0
#include "files/checkpoint_parts.h"

#include "core/status.h"

namespace gg {

absl::StatusOr<std::vector<std::filesystem::path>> DownloadParts(
    FileClient& client, const std::vector<Artifact>& parts,
    const std::filesystem::path& directory) {
  // Of two files with one name, a written one wins, and then the lower rank's.
  std::vector<std::filesystem::path> archives;
  if (!parts.empty()) archives.push_back(directory / parts[0].name() / kKeptFiles);
  for (auto part = parts.rbegin(); part != parts.rend(); ++part) {
    GG_RETURN_IF_ERROR(client.Download(*part, directory / part->name()));
    archives.push_back(directory / part->name() / kWrittenFiles);
  }
  return archives;
}

}  // namespace gg
