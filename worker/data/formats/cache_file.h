// SPDX-License-Identifier: Apache-2.0
//
// Files that are derived from a data set and costly to make: an index, an unpacked copy. One
// process makes each while the others wait for it, and a half-written file is never seen.
// Thread-safety: thread-safe; processes may share the directory.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_CACHE_FILE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_CACHE_FILE_H_

#include <sys/stat.h>

#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/data/formats/open_data.h"

namespace gg {

// "<what>: <the text of errno>" as kNotFound, kPermissionDenied or else kFailedPrecondition.
absl::Status FileError(int error, absl::string_view what);

// Changes whenever the content of the file or directory may have: inode, size and times.
std::string FileVersion(const struct stat& info);

// Timestamps are coarse, so a second change soon after the first keeps the version. This waits
// until that is impossible (20 ms, or 2 s for whole-second timestamps); call it before reading.
void AwaitStableVersion(const struct stat& info);

// An open regular file. It stays readable after it has been deleted.
class DataFile {
 public:
  // kNotFound, kPermissionDenied, or kInvalidArgument for a directory, pipe or device.
  static absl::StatusOr<std::shared_ptr<const DataFile>> Open(const std::string& path);
  DataFile(int descriptor, std::string name);  // takes the descriptor
  DataFile(const DataFile&) = delete;
  DataFile& operator=(const DataFile&) = delete;
  ~DataFile();

  const std::string& name() const { return name_; }
  int descriptor() const { return descriptor_; }
  uint64_t size() const { return size_; }
  bool regular() const { return regular_; }  // always, after Open
  // Changes whenever the content may have: inode, size and times.
  const std::string& version() const { return version_; }
  // Exactly out.size() bytes; kDataLoss gives the reason without the name.
  absl::Status ReadAt(uint64_t offset, absl::Span<uint8_t> out) const;

 private:
  const int descriptor_;
  const std::string name_;
  uint64_t size_ = 0;
  bool regular_ = false;
  std::string version_;
};

using AppendBytes = absl::FunctionRef<absl::Status(absl::Span<const uint8_t>)>;

// The cached file for `key` (what it is derived from, such as a path) if it was made from `version`
// and is whole; otherwise `make` writes it, and it replaces the one of an older version. Without a
// usable cache directory it is a temporary file. Errors: those of `make` and of may_continue;
// kFailedPrecondition: no room to write it.
absl::StatusOr<std::shared_ptr<const DataFile>> CachedFile(
    const OpenOptions& options, absl::string_view key, absl::string_view version,
    absl::FunctionRef<absl::Status(AppendBytes)> make);

// The same, but a cached file is made again if `usable` refuses it. `usable` sees no new file.
absl::StatusOr<std::shared_ptr<const DataFile>> CachedFile(
    const OpenOptions& options, absl::string_view key, absl::string_view version,
    absl::FunctionRef<absl::Status(AppendBytes)> make,
    absl::FunctionRef<bool(const DataFile&)> usable);

// For keys: the absolute path without links, or `path` itself if it cannot be resolved.
std::string CanonicalPath(const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_CACHE_FILE_H_
