// SPDX-License-Identifier: Apache-2.0
//
// Gives each member of a view the bytes of all, whatever their sizes. It takes ceil(log2 size)
// rounds, and each part reaches each member once (Bruck's algorithm), so it also serves as a
// broadcast. Messages are on Channel::kTrade. Thread-safety: one call at a time in a group.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_ALL_GATHER_H_
#define GOSSIPGRAD_WORKER_ELASTIC_ALL_GATHER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "core/clock.h"
#include "worker/transport/transport.h"

namespace gg {

// Returns the parts by rank. `pass` is the step of the tags, each once in a view. `timeout` applies
// to silence. kUnavailable and kDeadlineExceeded name who is missing; or the error of
// `may_continue`, which is polled.
absl::StatusOr<std::vector<std::string>> AllGather(PeerGroup& group, Clock& clock, uint64_t pass,
                                                   std::string own, absl::Duration timeout,
                                                   absl::FunctionRef<absl::Status()> may_continue);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_ALL_GATHER_H_
