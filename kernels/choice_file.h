// SPDX-License-Identifier: Apache-2.0
//
// Timed choices on disk: what one process has found out, the next one and those beside it use, so that they start faster
// and compute with the same kernels, which means the same bits. One line per choice, appended whole and never changed:
//   choice TAB identity TAB key
// The identity names what the times hold for: processor, library and threads. Lines of other identities, torn lines and
// lines that make no sense are passed over. Of two answers to one key the last counts: whoever adds one under the lock has looked, and
// found none or one that cannot be.
// Thread-safety: thread-safe; processes take turns by a lock on the file.
#ifndef GOSSIPGRAD_KERNELS_CHOICE_FILE_H_
#define GOSSIPGRAD_KERNELS_CHOICE_FILE_H_

#include <sys/types.h>

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/sync.h"

namespace gg {

class ChoiceFile {
 public:
  // `identity` has neither tabs nor line breaks. The file is made by the first Lock.
  ChoiceFile(std::string path, std::string identity);
  ~ChoiceFile();
  ChoiceFile(const ChoiceFile&) = delete;
  ChoiceFile& operator=(const ChoiceFile&) = delete;

  // The answer to `key` that the file has by now. None also where it cannot be read.
  std::optional<size_t> Find(const std::string& key);

  // Until Unlock no other process adds. kUnavailable: the file cannot be opened; kDeadlineExceeded: another process kept
  // the lock for longer than `patience`. After that it is not waited for until it has been had once more: its holder may be stopped.
  absl::Status Lock(absl::Duration patience);
  void Unlock();
  // Appends an answer; only between Lock and Unlock. What the disk refuses is not kept.
  void Add(absl::string_view key, size_t choice);

 private:
  bool Open() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void ReadNew() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::string path_, identity_;
  Mutex mu_;
  int file_ ABSL_GUARDED_BY(mu_) = -1;
  bool waited_in_vain_ ABSL_GUARDED_BY(mu_) = false;
  off_t read_ ABSL_GUARDED_BY(mu_) = 0;  // bytes, to behind the last line break
  std::map<std::string, size_t> known_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_CHOICE_FILE_H_
