// SPDX-License-Identifier: Apache-2.0
//
// Spreads a few growing numbers of each member to all others, merged by maximum. A thread of its own
// sends at most one message per kInterval, to rank + 2^k for each k in turn, so the numbers spread
// also while the job thread is blocked. Nobody waits for them: they may be out of date, never ahead.
//
// Messages are on Channel::kTrade (trade_steps.h).
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_PROGRESS_GOSSIP_H_
#define GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_PROGRESS_GOSSIP_H_

#include <cstdint>
#include <memory>
#include <thread>
#include <vector>

#include "absl/time/time.h"
#include "worker/transport/transport.h"

namespace gg {

class ProgressGossip {
 public:
  enum Topic : size_t {
    kShared,       // the ReadMark of the steps whose effect has reached other members
    kMeeting,      // the first meeting that the member can still come to (meetings.h)
    kInterrupted,  // 1 once a meeting of the member was interrupted
    kTopics,
  };
  static constexpr absl::Duration kInterval = absl::Milliseconds(200);

  // `group` must outlive this.
  explicit ProgressGossip(PeerGroup& group);
  ~ProgressGossip();

  // Once in a group, since tags must not repeat.
  void Start();
  // Sends the news on all links now, for a member that is about to leave. Does not wait.
  void Flush();
  void Raise(Topic topic, uint64_t value);
  std::vector<uint64_t> Values(Topic topic) const;  // by rank; 0 = nothing is known

 private:
  struct Link;
  struct State;  // shared with the transport's callbacks
  void Run();
  void Listen(Link& link);
  void Tell(Link& link);

  PeerGroup& group_;
  const std::shared_ptr<State> state_;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_PROGRESS_GOSSIP_H_
