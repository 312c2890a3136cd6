// SPDX-License-Identifier: Apache-2.0
//
// Files on disk: read whole or in part, written so that there is the old content or the new, never half of it.
// Thread-safety: pure functions; two writers of one path leave the content of one of them.
// Errors: name the path. kNotFound: not there. kPermissionDenied: reading it is not allowed. kInvalidArgument: no regular file, or
// larger than asked for. kDataLoss: shorter than a range needs.
// kResourceExhausted: the disk, or what of it one may use, is full. kUnknown: the system's message.
// They are never kUnavailable, which callers take for a lost partner or coordinator.
#ifndef GOSSIPGRAD_PLATFORM_FILE_H_
#define GOSSIPGRAD_PLATFORM_FILE_H_

#include <cstdint>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg::platform {

// Reads to the end, so it also serves /proc and /sys, whose files do not state their true size.
absl::StatusOr<std::string> ReadFile(const std::string& path, int64_t most_bytes);

// Bytes `offset` to `offset` + `length`; a length of -1: to the end.
absl::StatusOr<std::string> ReadRange(const std::string& path, int64_t offset, int64_t length,
                                      int64_t most_bytes);
absl::StatusOr<int64_t> FileBytes(const std::string& path);

// The same of `path` relative to `folder`, which it must not leave, neither by ".." nor through a link.
absl::StatusOr<std::string> ReadRangeInFolder(const std::string& folder, const std::string& path,
                                              int64_t offset, int64_t length, int64_t most_bytes);

// Beside it, then in its place; on the disk when this returns. The parts of the content follow one another.
absl::Status WriteFile(const std::string& path, absl::Span<const absl::string_view> parts);
inline absl::Status WriteFile(const std::string& path, absl::string_view content) {
  return WriteFile(path, absl::MakeConstSpan(&content, 1));
}

// The same for content that comes bit by bit: `fill` appends it, and its error leaves the old content. `mode` as open(2) takes it.
using AppendToFile = absl::FunctionRef<absl::Status(absl::string_view)>;
absl::Status FillFile(const std::string& path, unsigned int mode,
                      absl::FunctionRef<absl::Status(AppendToFile)> fill);

// Writes to an open file at `offset`, or with -1 at its position. It syncs nothing.
absl::Status WriteFully(int file, absl::string_view data, const std::string& path,
                        int64_t offset = -1);

// With those above it. Fine where it is there already.
absl::Status MakeFolder(const std::string& path);

// Makes what has changed of the names in a folder outlive a power cut.
absl::Status SyncFolder(const std::string& folder);

// Whether WriteFile could write so many bytes there now, as far as the file system can say without taking them. Leaves nothing behind.
absl::Status CheckWritable(const std::string& path, int64_t bytes);

}  // namespace gg::platform

#endif  // GOSSIPGRAD_PLATFORM_FILE_H_
