// SPDX-License-Identifier: Apache-2.0
//
// Carries state of rank 0's script to the other members, down a binary tree. Rank 0 never waits,
// and the transport's threads pass the posts on, so a busy member holds up nobody below it. A post
// is dropped where several of its topic are still under way.
//
// Messages are on Channel::kTrade (trade_steps.h). Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_STATE_FEED_H_
#define GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_STATE_FEED_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "worker/transport/transport.h"

namespace gg {

class StateFeed {
 public:
  // kReply goes the other way: rank 1 posts it, and rank 0 takes it.
  enum Topic : size_t { kBuffers, kTracked, kReply, kTopics };

  // `group` must outlive this. Only one feed of a group may be used, since tags must not repeat.
  explicit StateFeed(PeerGroup& group);
  ~StateFeed();

  // On rank 0. An empty post only says that it has reached `step`.
  void Post(Topic topic, uint64_t step, std::string bytes);
  // On the others: the newest post for `step` or before that has not been taken; "" if there is
  // none. Waits up to `timeout` for rank 0 to reach `step`, unless it has been silent since a wait
  // ran out.
  std::string Take(Topic topic, uint64_t step, absl::Duration timeout);
  void StopWaiting();

 private:
  class Node;  // shared with the transport's callbacks
  const std::shared_ptr<Node> node_, replies_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_STATE_FEED_H_
