// SPDX-License-Identifier: Apache-2.0
//
// A rank 0 that leaves in order tells its successor when it has uploaded the script's files. The
// successor would otherwise take an older list of them, and replace the last saves with it.
// Thread-safety: for the job thread. `group` is that of the view which rank 0 leaves.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_WRITER_FAREWELL_H_
#define GOSSIPGRAD_WORKER_ELASTIC_WRITER_FAREWELL_H_

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "core/clock.h"
#include "worker/transport/transport.h"

namespace gg {

// The limit of that upload, and of the wait for it.
inline constexpr absl::Duration kFarewellTimeout = absl::Minutes(10);

// Rank 0 calls this. It tells the next few ranks, and waits at most a second.
void SendFarewell(PeerGroup& group, Clock& clock);

// Its successor calls this. An error is that of `may_continue`, or names rank 0.
absl::Status AwaitFarewell(PeerGroup& group, Clock& clock,
                           absl::FunctionRef<absl::Status()> may_continue);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_WRITER_FAREWELL_H_
