// SPDX-License-Identifier: Apache-2.0
//
// Runs work on several threads. No thread outlives the call that has started it.
#ifndef GOSSIPGRAD_PLATFORM_PARALLEL_H_
#define GOSSIPGRAD_PLATFORM_PARALLEL_H_

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "core/clock.h"

namespace gg {

// Returns an error when the work should stop.
using MayContinue = absl::FunctionRef<absl::Status()>;

// Runs work(0) .. work(threads - 1) at once, work(0) on the calling thread. `threads` is at least 1.
void RunOnThreads(size_t threads, absl::FunctionRef<void(size_t)> work);

// Ends a group of threads at the first error. The threads may call anything but Run.
class ParallelRun {
 public:
  // Calls `work` on each of so many threads, with its number. Meanwhile, the calling thread asks
  // `may_continue` ten times a second. Returns the first error of either, when all threads have ended.
  absl::Status Run(size_t threads, absl::FunctionRef<absl::Status(size_t)> work,
                   MayContinue may_continue);

  // Returns the first error so far.
  absl::Status status() { return Wait(absl::ZeroDuration()); }
  // Does the same after `time`, or at an error.
  absl::Status Wait(absl::Duration time);

 private:
  Monitor monitor_;
  absl::Status status_ ABSL_GUARDED_BY(monitor_.mu);
};

// Runs work(0) .. work(count - 1) on up to `threads` threads. Returns the error of `may_continue`,
// or else that of the lowest index. Only the calling thread asks `may_continue`; `work` gets one of
// its own, which returns kCancelled once its result is not needed.
absl::Status ForEachInParallel(size_t count, size_t threads, MayContinue may_continue,
                               absl::FunctionRef<absl::Status(size_t, MayContinue)> work);

}  // namespace gg

#endif  // GOSSIPGRAD_PLATFORM_PARALLEL_H_
