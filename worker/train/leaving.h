// SPDX-License-Identifier: Apache-2.0
//
// How a stepper says that its workload takes no more steps because the worker is ending. The view
// ends for this worker with its state intact, and the job's training is not over.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_TRAIN_LEAVING_H_
#define GOSSIPGRAD_WORKER_TRAIN_LEAVING_H_

#include "absl/status/status.h"
#include "absl/strings/match.h"

namespace gg {

inline absl::Status LeavingError() {
  return absl::AbortedError("the script has left its loop after SIGTERM");
}

// Returns whether `status` is a LeavingError, with or without annotations.
inline bool IsLeaving(const absl::Status& status) {
  return absl::IsAborted(status) && absl::EndsWith(status.message(), LeavingError().message());
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_LEAVING_H_
