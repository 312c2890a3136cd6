// SPDX-License-Identifier: Apache-2.0
//
// Faults on purpose, at places where nothing from outside can cause them: a disk that is full, a damaged message, a clock that is wrong.
// All places are listed below. They are off until ArmFailPoints(), which the daemons call with --fail-points, or
// GOSSIPGRAD_FAIL_POINTS of their environment; a place costs one relaxed load then. What is armed holds for the process, as the disk and the clock do.
//
// Grammar, that of FreeBSD's fail(9) and of fail-rs: NAME=[P%][N*]ACTION[->...][;...], for instance
//   store.commit=5*off->2%return(resource_exhausted);file.write=3*return(unknown);step=sleep(40);seed=7
// P% of the times that the place is come by, N times at most; what is used up, or not drawn, leaves the place to the next in its chain.
// return(CODE): that error, UNAVAILABLE without one. sleep(MILLISECONDS). shift(SECONDS), of a clock. off: all is well.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_CORE_FAIL_POINTS_H_
#define GOSSIPGRAD_CORE_FAIL_POINTS_H_

#include <atomic>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace gg {

// In the order of their names, which stand in the comments.
enum class FailPoint {
  kBatch,         // batch: of samples, while it is put together; only `sleep` has an effect
  kClock,         // clock: of the process, at its start
  kEvaluate,      // evaluate: before each piece of at most 256 test samples, or one batch
  kFileSync,      // file.sync: of a model or a part of a checkpoint
  kFileWrite,     // file.write: likewise
  kMessageCheck,  // message.check: a part of a message; with `return` it counts as damaged
  kMessageRead,   // message.read: likewise; what its sender sends after it waits as well
  kSample,        // sample: like `step`, but a `sleep` is for each sample of the batch
  kStep,          // step: of training, while it computes
  kStoreCommit,   // store.commit: of the coordinator's decisions
};

// Takes the place of what was armed before; "" disarms all. kInvalidArgument: nothing has changed.
absl::Status ArmFailPoints(absl::string_view text);

namespace internal {
extern std::atomic<bool> fail_points_armed;
absl::Status FailArmed(FailPoint point, int64_t sleeps);
}  // namespace internal

// The place itself: sleeps so many times, or returns an error that names it, as it was armed to.
inline absl::Status FailAt(FailPoint point, int64_t sleeps = 1) {
  if (!internal::fail_points_armed.load(std::memory_order_relaxed)) return absl::OkStatus();
  return internal::FailArmed(point, sleeps);
}

// How far a clock is to be off.
absl::Duration ShiftAt(FailPoint point);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_FAIL_POINTS_H_
