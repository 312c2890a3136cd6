// SPDX-License-Identifier: Apache-2.0
//
// Keeps other processes that ask for the same from changing a file that is replaced as a whole, from reading it to writing it. The lock
// is on "FILE.lock" beside it, which goes with the lock.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_PLATFORM_FILE_LOCK_H_
#define GOSSIPGRAD_PLATFORM_FILE_LOCK_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace gg {

class FileLock {
 public:
  // Waits until it is free. kAborted: another process has had it for all of `patience`. Others: nothing can be made in that folder.
  static absl::StatusOr<std::unique_ptr<FileLock>> Take(const std::string& file,
                                                        absl::Duration patience);
  // Waits for as long as `may_continue` allows, whose error it returns.
  static absl::StatusOr<std::unique_ptr<FileLock>> Await(
      const std::string& file, const std::function<absl::Status()>& may_continue);
  ~FileLock();
  FileLock(const FileLock&) = delete;
  FileLock& operator=(const FileLock&) = delete;

 private:
  FileLock(std::string path, int fd) : path_(std::move(path)), fd_(fd) {}
  const std::string path_;
  const int fd_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_FILE_LOCK_H_
