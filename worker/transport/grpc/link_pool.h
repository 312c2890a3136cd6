// SPDX-License-Identifier: Apache-2.0
//
// The links out of one view, made when they are first needed. With a bound, the most recently used
// ones stay open, that many of them; the others are closed as soon as they are idle. Links to peers
// that do not allow it stay open, and do not count.
//
// A message to every peer must not open a connection to every peer. So a new link waits for its
// turn while a few more than the bound are open. If no turn comes for two seconds, those that are
// open stop counting, so that peers that are stuck hold up nobody for long. So does a link whose
// peer has not allowed closing by then. A short queue is the partners of the next steps rather than
// such a burst, and waits only for a moment.
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GRPC_LINK_POOL_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GRPC_LINK_POOL_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "worker/transport/grpc/out_link.h"

namespace gg {

class LinkPool {
 public:
  using MakeLink = absl::AnyInvocable<std::unique_ptr<OutLink>(Rank) const>;

  // `loop` outlives the pool. `bound` 0: none.
  LinkPool(Loop* loop, size_t bound, MakeLink make)
      : loop_(loop), bound_(bound), make_(std::move(make)) {}

  // As OutLink has them.
  void Send(Rank to, OutgoingMessage message);
  void Connect(Rank to);
  void Reset(Rank to, const absl::Status& why);
  void Close(const absl::Status& why);  // all; the last call
  std::string Describe(Rank to) const;

  // Lifts the bound beyond any number of peers.
  void KeepAll();
  size_t bound() const { return bound_; }

  // For the events of the links: one may be ready to be closed, or have made room.
  void TidySoon() { TidyAfter(absl::ZeroDuration()); }

 private:
  struct Entry {
    std::unique_ptr<OutLink> link;
    absl::Time made;
    bool counts = true;  // against the room for new links
    uint64_t last_use = 0;
  };

  // Null: `to` has to wait for its turn, and is in the queue.
  OutLink* Use(Rank to);
  OutLink* Add(Rank to);
  bool HasRoom() const;
  void TidyAfter(absl::Duration delay);
  void CloseLeastUsed();
  void AdmitQueued();

  Loop* const loop_;
  size_t bound_;
  const MakeLink make_;
  std::map<Rank, Entry> links_;
  uint64_t uses_ = 0;
  std::deque<Rank> queue_;
  std::map<Rank, std::vector<OutgoingMessage>> queued_;  // an entry for each of queue_
  absl::Time queue_moved_;                               // or began
  std::optional<Loop::TimerId> timer_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GRPC_LINK_POOL_H_
