// SPDX-License-Identifier: Apache-2.0
//
// The receiving half of the contract in transport.h, for the messages of one peer: which arriving
// message belongs to which Recv, what waits for a Recv that is not there yet and how much of it,
// what has expired. It knows nothing of the wire: a transport calls Begin for each message, puts
// the bytes where Destination says, and ends it with Commit or Abort. Several may be arriving at
// once; their Dones run in the order of Commit. Done callbacks run inside these calls, so all of
// them belong on the transport's thread.
//
// Thread-safety: thread-compatible, except Silence.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_TAG_MATCHER_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_TAG_MATCHER_H_

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "worker/transport/counters.h"
#include "worker/transport/transport.h"

namespace gg {

std::string DescribeTag(const Tag& tag);  // "exchange step 7 block 3"

// What the matchers of one group have in common.
struct SharedMatching {
  uint64_t unexpected_bytes = UINT64_MAX;  // of all peers together
  uint64_t unexpected_used = 0;
  // A matcher that becomes active expires up to here, so that Expire is for the active ones alone.
  std::map<Channel, uint64_t> first_live_step;
  std::vector<Rank> active;    // peers whose matcher may hold something
  std::set<Rank> crowded_out;  // held back by the total: to be resumed when any peer frees room
  std::vector<PeerWatcher> watchers;
};

class TagMatcher {
 public:
  // `peer` is what errors call the peer: "rank 2 (worker-c)". `counters` outlives this, and so does
  // `shared`, which knows the peer as `rank`; null: the matcher stands alone.
  TagMatcher(std::string peer, size_t unexpected_bytes, TrafficCounters* counters,
             SharedMatching* shared = nullptr, Rank rank = -1);
  ~TagMatcher();
  TagMatcher(const TagMatcher&) = delete;
  TagMatcher& operator=(const TagMatcher&) = delete;

  class Arrival;  // one message, from Begin to Commit or Abort

  // What the owner of the group asks for.
  void Post(Tag tag, Bytes into, Done done);
  void Cancel(Tag tag);
  void Expire(Channel channel, uint64_t step);
  // Pending and later Recvs end with `why` until SetPresent(); messages that wait stay to be read.
  void SetLost(absl::Status why);
  void SetPresent();
  // Everything ends with `why`, now and later.
  void End(const absl::Status& why);
  // Tells a new watcher what it has missed.
  void Replay(const PeerWatcher& watcher) const;
  // True: it holds nothing and has freed its spare memory; the caller takes it off the active list.
  bool Retire();
  bool awaited() const { return !posted_.empty(); }  // a Recv waits for its message to begin

  // What comes from the wire. Begin: null = no room: nothing has changed, the peer is to be held
  // back and Begin to be called again after the next Post, Cancel, Expire or End. Otherwise the
  // message has begun. `bytes` may be anything that a peer claims; no more than `unexpected_bytes`
  // is ever set aside for it, unless `room` is kAlways: for the little that is here already when its
  // sender has gone.
  enum class Room { kBounded, kAlways };
  Arrival* Begin(Tag tag, uint64_t bytes, Room room = Room::kBounded);
  // Where the byte number received() goes, and those after it; null: they are thrown away, or there
  // are none. May change at any other call, unless the arrival is pinned.
  static uint8_t* Destination(Arrival* arrival);
  // From here to Commit or Abort a device, or another transport, may write to Destination(): a Recv
  // that is given up, or lost, meanwhile ends only then.
  static void Pin(Arrival* arrival);
  static void Advance(Arrival* arrival, uint64_t bytes);
  // What has come of it is damaged: its Recv ends with `why`, now or when it is posted, and the rest of the message is thrown away.
  void Spoil(Arrival* arrival, const absl::Status& why);
  // Its bytes come anew, from the first one on.
  static void Restart(Arrival* arrival);
  void Commit(Arrival* arrival);  // all its bytes are there and checked
  void Abort(Arrival* arrival,
             const absl::Status& why);  // torn or corrupt: its Recv, if any, ends with `why`

  uint64_t unexpected_used() const { return unexpected_used_; }
  // As PeerGroup::Silence.
  absl::Duration Silence(std::optional<Channel> channel) const;

 private:
  struct Posted {
    Bytes into;
    Done done;
  };
  struct Stored {
    std::unique_ptr<uint8_t[]> data;
    uint64_t bytes = 0;
    absl::Status damage = absl::OkStatus();  // else all that is left of it
  };
  bool IsExpired(const Tag& tag) const;
  void Activate();
  bool HasRoom(uint64_t bytes);
  void Reserve(uint64_t bytes);
  void Release(const Stored& stored);
  void Keep(Tag tag, Stored stored);  // until its Recv
  void Put(Tag tag, Posted posted);
  Posted TakeOut(std::map<Tag, Posted>::iterator it);
  void FinishOk(Posted posted);
  // The one of this tag that somebody may still read, or null.
  Arrival* FindArriving(const Tag& tag) const;
  Arrival TakeOut(Arrival* arrival);
  // Ends its Recv, where it has one: now, or when its memory is not written to any more.
  static void EndRecv(Arrival& arrival, absl::Status why);
  // Nobody will read what was set aside for it.
  void DropStored(Arrival& arrival);
  absl::Status SizeMismatch(const Tag& tag, uint64_t message, uint64_t recv) const;

  const std::string peer_;
  const uint64_t unexpected_bytes_;
  TrafficCounters* const counters_;
  SharedMatching* const shared_;
  const Rank rank_;
  bool active_ = false;
  bool holds_back_ = false;  // the last Begin found no room
  std::map<Tag, Posted> posted_;
  std::vector<std::map<Tag, Posted>::node_type> spare_;  // of posted_, to be used again
  std::map<Tag, Stored> waiting_;
  std::set<Tag> cancelled_;  // their messages are still to come, and to be dropped
  std::map<Channel, uint64_t> first_live_step_;
  std::vector<std::unique_ptr<Arrival>> arriving_, spare_arrivals_;
  uint64_t unexpected_used_ = 0;
  std::array<LastSeen, static_cast<size_t>(Channel::kPair) + 1> last_chunk_;  // by channel
  absl::Status lost_;   // not OK: the peer is gone
  absl::Status ended_;  // not OK: the group is closed
};

class TagMatcher::Arrival {
 public:
  const Tag& tag() const { return tag_; }
  uint64_t bytes() const { return bytes_; }
  uint64_t received() const { return received_; }

 private:
  friend class TagMatcher;
  Tag tag_{};
  uint64_t bytes_ = 0, received_ = 0;
  std::optional<Posted> posted_;  // straight into the receiver's memory,
  std::optional<Stored>
      stored_;  // or aside; neither: thrown away. Both: aside, and copied at the end
  LastSeen* last_chunk_ = nullptr;  // null unless it is a transfer
  bool pinned_ = false;
  bool dropped_ = false;  // stored_ is there for the writer alone
  absl::Status verdict_;  // not OK: what posted_ ends with, once it is not written to any more
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_TAG_MATCHER_H_
