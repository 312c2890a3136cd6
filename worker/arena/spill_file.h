// SPDX-License-Identifier: Apache-2.0
//
// State on its way to a checkpoint or to another worker, in a file without a name. The kernel may
// write it out, so state of any size needs only a piece of memory.
// Errors: kResourceExhausted, with the directory. Thread-safety: const methods are thread-safe.
#ifndef GOSSIPGRAD_WORKER_ARENA_SPILL_FILE_H_
#define GOSSIPGRAD_WORKER_ARENA_SPILL_FILE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace gg {

class SpillFile {
 public:
  // An empty file in the first of `directories` that has room for about `bytes`. In memory if that
  // is little, or none has.
  static absl::StatusOr<std::shared_ptr<SpillFile>> Create(
      const std::vector<std::string>& directories, uint64_t bytes);
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;
  ~SpillFile();

  int descriptor() const { return descriptor_; }  // for the process that fills it
  const std::string& directory() const { return directory_; }
  // Once, when it is filled. Adds `more` zeros, and makes bytes() valid.
  absl::Status Map(uint64_t more = 0);

  absl::Span<uint8_t> bytes() const { return bytes_; }
  // Takes a piece of bytes() out of this process's memory; its content stays. Ignores other memory.
  void Evict(absl::Span<const uint8_t> piece) const;
  // All of bytes(), piece by piece, until `take` fails.
  absl::Status Read(absl::FunctionRef<absl::Status(absl::string_view)> take) const;

 private:
  SpillFile(int descriptor, std::string directory)
      : descriptor_(descriptor), directory_(std::move(directory)) {}

  const int descriptor_;
  const std::string directory_;
  absl::Span<uint8_t> bytes_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ARENA_SPILL_FILE_H_
