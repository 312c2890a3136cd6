// SPDX-License-Identifier: Apache-2.0
//
// The directory that a conversion writes. One process holds it at a time, and a file appears under its
// name only when it is complete and on disk.
// Thread-safety: thread-compatible. Errors name the path and give the system's reason.
#ifndef GOSSIPGRAD_GGCTL_DATA_OUTPUT_DIRECTORY_H_
#define GOSSIPGRAD_GGCTL_DATA_OUTPUT_DIRECTORY_H_

#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

class ConvertDirectory {
 public:
  // Of the file being written. It is hidden, so that readers never take it for data.
  static constexpr char kTemporaryName[] = ".convert.tmp";

  // Makes `path` if it is missing. kAborted: another process holds it.
  static absl::StatusOr<std::unique_ptr<ConvertDirectory>> Open(const std::string& path);
  ConvertDirectory(const ConvertDirectory&) = delete;
  ConvertDirectory& operator=(const ConvertDirectory&) = delete;
  ~ConvertDirectory();  // discards what was not committed

  // Adds to the file being written, and starts one if there is none.
  absl::Status Append(absl::string_view bytes);
  // Adds `last_bytes` and gives that file its name.
  absl::Status Commit(const std::string& name, absl::string_view last_bytes);
  absl::Status Remove(const std::string& name);

 private:
  ConvertDirectory(std::string path, int directory)
      : path_(std::move(path)), directory_(directory) {}
  absl::Status WriteError() const;

  const std::string path_;
  const int directory_;
  int file_ = -1;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_OUTPUT_DIRECTORY_H_
