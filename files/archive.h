// SPDX-License-Identifier: Apache-2.0
//
// A script's directory as one file (ArchiveEntry in file_service.proto). The same files give the
// same bytes.
// Thread-safety: pure functions but for the files. Errors: as in artifact.h.
#ifndef GOSSIPGRAD_FILES_ARCHIVE_H_
#define GOSSIPGRAD_FILES_ARCHIVE_H_

#include <cstdint>
#include <string>
#include <vector>
#include "absl/status/status.h"

namespace gg {

inline constexpr uint64_t kMaxArchiveBytes = 512 << 20;  // unpacked
inline constexpr size_t kMaxArchiveEntries = 50'000;

// `paths` are relative to `directory`. Those of directories end in "/", and precede their files.
absl::Status PackArchive(const std::string& directory, const std::vector<std::string>& paths,
                         const std::string& archive);

// Writes only below `directory`, which exists, and follows no link in it.
// kDataLoss: the archive is corrupt, exceeds a limit, or names another place.
absl::Status UnpackArchive(const std::string& archive, const std::string& directory);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_ARCHIVE_H_
