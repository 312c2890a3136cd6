// SPDX-License-Identifier: Apache-2.0
//
// Waits that OpenOptions::may_continue can end.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WAITING_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WAITING_H_

#include <cstddef>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"

namespace gg {

using MayContinue = absl::FunctionRef<absl::Status()>;

// Returns after `duration`, or earlier with the error of `may_continue`.
absl::Status PauseFor(absl::Duration duration, MayContinue may_continue);

inline constexpr size_t kConcurrentShards = 8;

// Runs work(0) .. work(count - 1) on up to kConcurrentShards threads, and returns the error of the
// lowest index. Only the calling thread asks `may_continue`; `work` gets one of its own to ask.
absl::Status ForEachConcurrently(size_t count, MayContinue may_continue,
                                 absl::FunctionRef<absl::Status(size_t, MayContinue)> work);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WAITING_H_
