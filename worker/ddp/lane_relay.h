// SPDX-License-Identifier: Apache-2.0
//
// Streams the messages of a DDP program between the workers, without reading them. The program's
// processes connect lanes to a Unix socket (worker/script/protocol/README.md#lanes). No message waits
// for an answer to an earlier one, and the program bounds the memory by what it has in flight.
//
// No error here ends the job. It breaks the relay on all members, which tell their watchers why.
// Thread-safety: for the job thread. It serves on a thread of its own, in real time.
#ifndef GOSSIPGRAD_WORKER_DDP_LANE_RELAY_H_
#define GOSSIPGRAD_WORKER_DDP_LANE_RELAY_H_

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "worker/transport/transport.h"

namespace gg {

class LaneRelay {
 public:
  struct Options {
    uint64_t generation;     // It counts the group's relays from 1, alike on all members.
    absl::Duration timeout;  // It applies to silence while something is awaited.
    uid_t user;              // Only this user's processes may connect.
  };

  // `group` must outlive the relay, and its last relay must be gone.
  // kResourceExhausted: the system refuses a socket.
  static absl::StatusOr<std::unique_ptr<LaneRelay>> Listen(PeerGroup& group,
                                                           const Options& options);
  // Closes lanes and watchers without a reason. The group still sends what was accepted.
  virtual ~LaneRelay() = default;

  // The name of the abstract socket.
  virtual const std::string& address() const = 0;
  // Returns the payloads since the last call, by peer.
  virtual std::map<Rank, PeerStats> TakeTraffic() = 0;

  // Says that the program has finished. Lanes that are still open are served as before.
  virtual void Finish() = 0;
  // After Finish, waits until the peers have all that was accepted, or the relay has broken, as it
  // does after the timeout. An error of `may_continue`, which is polled, is passed on.
  virtual absl::Status AwaitDelivery(absl::FunctionRef<absl::Status()> may_continue) = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_LANE_RELAY_H_
