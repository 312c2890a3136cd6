// SPDX-License-Identifier: Apache-2.0
//
// What every transport's PeerGroup has in common: checks, bookkeeping of operations, the receiving
// side, the order in which a group ends. A transport adds a Wire, which moves bytes on the loop's
// thread, and keeps a GroupTable, which tells to which of its groups an arriving message belongs.
//
// Thread-safety: Group as PeerGroup says; GroupState, Wire and GroupTable on the loop's thread
// only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_GROUP_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_GROUP_H_

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "worker/transport/counters.h"
#include "worker/transport/loop.h"
#include "worker/transport/tag_matcher.h"
#include "worker/transport/transport.h"

namespace gg {

// Which view, and which section of it (core/ids.h). Both only grow.
struct SectionId {
  uint64_t view = 0;
  uint32_t section = 0;
  static SectionId Of(const View& view) { return {view.number, view.section}; }
  friend auto operator<=>(const SectionId&, const SectionId&) = default;
};

// One open view as the wire sees it.
struct GroupState {
  GroupState(absl::string_view job, const View& the_view, Rank own,
             const TransportOptions& options);
  std::string PeerName(Rank peer) const;  // "rank 2 (worker-c)"

  const std::string job_id;
  const View view;
  const Rank self;
  const bool large;  // IsLargeView
  TrafficCounters counters;
  SharedMatching matching;
  std::vector<std::unique_ptr<TagMatcher>> from;  // by rank; null for self
};

struct OutgoingMessage {
  Tag tag;
  ConstBytes bytes;
  Done done;  // exactly once, on the loop's thread, when `bytes` is free again
};

class Wire {
 public:
  virtual ~Wire() = default;
  // The group takes part from here on.
  virtual void Open() = 0;
  virtual void Send(Rank to, OutgoingMessage message) = 0;
  // As PeerGroup has it; nothing where there are no connections.
  virtual void Connect(Rank to) { (void)to; }
  virtual void KeepLinks() {}
  // In a large view, now and then while a Send or Recv waits for `from`: if closing an idle
  // connection has left nothing that would show the peer's death, makes one.
  virtual void Probe(Rank from) { (void)from; }
  // The matcher of `from` has changed: a message that it had no room for may fit now.
  virtual void Resume(Rank from) = 0;
  // Ends all Sends with kCancelled and detaches from the group; `closed` runs when nothing of it
  // will be touched again.
  virtual void Close(Loop::Task closed) = 0;
  virtual std::string Describe(Rank peer) const = 0;
};

class Group final : public PeerGroup {
 public:
  // `loop` outlives the group. `wire` was made with `state`.
  Group(Loop* loop, std::unique_ptr<GroupState> state, std::unique_ptr<Wire> wire);
  ~Group() override;

  const View& view() const override { return state_->view; }
  Rank self() const override { return state_->self; }
  void Send(Rank to, Tag tag, ConstBytes from, Done done) override;
  void Recv(Rank from, Tag tag, Bytes into, Done done) override;
  void Connect(Rank peer) override;
  void KeepLinks() override;
  bool Watch(const PeerWatcher& watcher) override;
  void CancelRecv(Rank from, Tag tag) override;
  void Expire(Channel channel, uint64_t step) override;
  absl::Duration Silence(Rank peer, std::optional<Channel> channel) const override;
  absl::Duration ViewSilence() const override {
    return std::min(OwnSilence(), remote_transfer_.Age());
  }
  void NoteRemoteTransfer() override { remote_transfer_.Touch(); }
  void ExcuseSilence(absl::Time until) override { excused_.Touch(until); }
  PeerStats stats() const override { return state_->counters.Read(); }
  std::string DescribePeer(Rank peer) const override;

 private:
  absl::Status CheckPeer(Rank peer, absl::string_view operation, Tag tag) const;
  // One call from Send, Recv, Connect, CancelRecv or Expire until it is over. Used again, so that steady traffic takes nothing from
  // the heap.
  struct Operation {
    enum class Kind { kSend, kRecv, kConnect, kCancelRecv, kExpire };
    Kind kind = Kind::kSend;
    Rank peer = -1;
    Tag tag{};
    ConstBytes from;
    Bytes into;
    Done done;
    Operation* next_free = nullptr;
  };

  void Begin(Operation operation);
  // On the loop's thread.
  void Do(Operation* operation);
  void DoSend(Operation* operation);
  void DoRecv(Operation* operation);
  void DoExpire(Channel channel, uint64_t step);
  // The matcher of `from` has changed.
  void Resume(Rank from);
  void RetireIdleMatchers();
  // Probes a few of the awaited peers, in turn, and sets the timer for the next ones.
  void ProbeAwaited();
  void OnSent(Operation* operation, absl::Status status);
  // Runs and destroys its Done, if there is one, and only then counts it as over.
  void End(Operation* operation, absl::Status status);
  // What else the destructor waits for.
  void Enter();
  void Leave();

  Loop* const loop_;
  const std::unique_ptr<GroupState> state_;
  const std::unique_ptr<Wire> wire_;
  LastSeen remote_transfer_;
  LastSeen excused_;
  // Loop's thread: tags of the Sends under way, by rank, in order.
  std::vector<std::vector<Tag>> sending_;
  // Loop's thread.
  bool closing_ = false;
  std::optional<Loop::TimerId> probe_timer_;
  Rank last_probed_ = -1;
  Monitor monitor_;
  uint64_t open_ ABSL_GUARDED_BY(monitor_.mu) = 0;  // operations, and what Enter has counted
  std::deque<Operation> operations_
      ABSL_GUARDED_BY(monitor_.mu);  // each belongs to who has begun it
  Operation* free_ ABSL_GUARDED_BY(monitor_.mu) = nullptr;
};

// The groups of one transport.
class GroupTable {
 public:
  enum class Verdict {
    kOpen,
    kNotYet,  // a view newer than any seen of this job: this end may be about to join it
    kGone,    // one that was left, or passed over
  };
  Verdict Find(absl::string_view job_id, SectionId section, GroupState** group) const;
  bool Contains(absl::string_view job_id, SectionId section) const;
  void Add(GroupState* group);
  void Remove(GroupState* group);
  // A message or stream for `job_id` was turned away: counted by the youngest group of that job,
  // else the youngest.
  void CountStale(absl::string_view job_id);

 private:
  std::vector<GroupState*> open_;  // in the order of joining
  std::map<std::string, SectionId, std::less<>> newest_;
};

absl::Status AlreadyJoined(absl::string_view job_id, const View& view);
// What Join() checks on every transport.
absl::Status CheckJoin(const View& view, Rank self, absl::string_view local_address);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_GROUP_H_
