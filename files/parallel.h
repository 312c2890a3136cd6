// SPDX-License-Identifier: Apache-2.0
//
// Runs the threads of one transfer, and ends all of them at the first error.
// Thread-safety: the threads may call anything but Run.
#ifndef GOSSIPGRAD_FILES_PARALLEL_H_
#define GOSSIPGRAD_FILES_PARALLEL_H_

#include <cstddef>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "core/clock.h"

namespace gg {

class ParallelRun {
 public:
  // Calls `work` on each of so many threads, with its number. Meanwhile, the calling thread asks
  // `may_continue` ten times a second. Returns the first error of either, when all threads have ended.
  absl::Status Run(size_t threads, absl::FunctionRef<absl::Status(size_t)> work,
                   absl::FunctionRef<absl::Status()> may_continue);

  // Returns the first error so far.
  absl::Status status() { return Wait(absl::ZeroDuration()); }
  // Does the same after `time`, or at an error.
  absl::Status Wait(absl::Duration time);

 private:
  Monitor monitor_;
  absl::Status status_ ABSL_GUARDED_BY(monitor_.mu);
  size_t running_ ABSL_GUARDED_BY(monitor_.mu) = 0;
};

// Calls `task` with each number below `count`, on as many threads as keep a disk busy. Each thread
// has a buffer of its own.
absl::Status ForEachOnDisk(size_t count,
                           absl::FunctionRef<absl::Status(size_t, std::string& buffer)> task,
                           absl::FunctionRef<absl::Status()> may_continue);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_PARALLEL_H_
