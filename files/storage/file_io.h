// SPDX-License-Identifier: Apache-2.0
//
// Reads local files, and reports their errors with the codes that transfers expect.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_FILES_STORAGE_FILE_IO_H_
#define GOSSIPGRAD_FILES_STORAGE_FILE_IO_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace gg {

// Describes errno. It is never kUnavailable, which transfers retry.
absl::Status FileError(absl::string_view action, const std::string& path);

// Reads into `data` from `offset` on. It gets fewer than `bytes` only at the end of the file.
absl::Status ReadAt(const std::string& path, uint64_t offset, uint64_t bytes, std::string& data);

std::string InMiB(uint64_t bytes);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_STORAGE_FILE_IO_H_
