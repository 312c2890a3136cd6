// SPDX-License-Identifier: Apache-2.0
//
// A directory as one file (ArchiveEntry in file_service.proto). The same files give the
// same bytes.
// Thread-safety: pure functions but for the files. Errors: as in artifact.h.
#ifndef GOSSIPGRAD_FILES_ARCHIVE_H_
#define GOSSIPGRAD_FILES_ARCHIVE_H_

#include <cstdint>
#include <string>
#include <vector>
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "gossipgrad/v1/file_service.pb.h"

namespace gg {

inline constexpr uint64_t kMaxArchiveBytes = 512 << 20;  // unpacked
inline constexpr size_t kMaxArchiveEntries = 50'000;

enum class ArchiveKind : uint8_t {
  kScript,  // It is compressed, follows links, and is within the limits above.
  kOutput,  // It follows links, and has any size.
  kCopy,    // It keeps links and times, and has any size.
};

using ArchiveSink = absl::FunctionRef<absl::Status(absl::string_view)>;

// `paths` are relative to `directory`. Those of directories end in "/", and precede their files.
// An error of `sink` ends it.
absl::Status StreamArchive(const std::string& directory, const std::vector<std::string>& paths,
                           ArchiveKind kind, ArchiveSink sink);
// Does the same for a script, into the file `archive`.
absl::Status PackArchive(const std::string& directory, const std::vector<std::string>& paths,
                         const std::string& archive);

// Writes only below `directory`, which exists, and follows no link in it. The archive begins at
// byte `offset` of its file.
// kDataLoss: the archive is corrupt, exceeds a limit, or names another place.
absl::Status UnpackArchive(const std::string& archive, const std::string& directory,
                           ArchiveKind kind = ArchiveKind::kScript, int64_t offset = 0);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_ARCHIVE_H_
