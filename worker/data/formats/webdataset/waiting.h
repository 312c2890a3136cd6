// SPDX-License-Identifier: Apache-2.0
//
// Waits that OpenOptions::may_continue can end.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WAITING_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WAITING_H_

#include <cstddef>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "platform/parallel.h"

namespace gg {

// Returns after `duration`, or earlier with the error of `may_continue`.
absl::Status PauseFor(absl::Duration duration, MayContinue may_continue);

inline constexpr size_t kConcurrentShards = 8;

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_WAITING_H_
