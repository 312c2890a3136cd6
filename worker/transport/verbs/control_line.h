// SPDX-License-Identifier: Apache-2.0
//
// Records between the two members of a pair, in order, over the base transport. What either end has said is good for one session: when
// the base loses the peer, or the peer begins anew, the session is over for both, and nothing of it can be taken for news later.
// The lower rank begins sessions; the other one calls for them.
//
// Messages of the base, all on Channel::kPair: step 0, block 0 a kBegin to the higher rank, a kCall to the lower one; then, with the
// session as block, the records of each end from step 1 on, and messages that cannot go by verbs (PayloadTag).
//
// Thread-safety: the loop's thread only.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_VERBS_CONTROL_LINE_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_VERBS_CONTROL_LINE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "worker/transport/loop.h"
#include "worker/transport/transport.h"
#include "worker/transport/verbs/record.h"

namespace gg::verbs {

class ControlLine {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void OnSession() = 0;  // both ends know it: records may be sent
    // Before OnSession: the peer has given up a session without a word in it. What was said there is to be said again.
    virtual void OnUnheard() = 0;
    virtual void OnLine(LineRecord line) = 0;
    // No session is in force any more, and none can be begun now.
    virtual void OnLost(const absl::Status& why) = 0;
  };

  // `base` outlives the line, and its last Done, which becomes a task of `loop`, comes before the line is destroyed.
  // `seed`: for the numbers of sessions; no two runs of a worker have the same.
  ControlLine(Loop* loop, PeerGroup* base, Rank peer, uint64_t seed, Owner* owner);
  // `watched`: the base tells of what arrives (PeerGroup::Watch), through the two calls below, and no Recv stands.
  void Open(bool watched);
  // On a thread of the base.
  void OnWaiting(Tag tag);
  void OnPresence(const absl::Status& status);
  // Nothing comes from it any more.
  void Close();

  // Begins a session, or calls for one, unless there is one.
  void Want();
  bool in_session() const { return joined_; }
  uint32_t session() const { return session_; }
  void Send(const LineRecord& line);

  // Of the bytes of message `number` from this end, or the other: nobody else uses the tag.
  Tag PayloadTag(uint64_t number) const { return PayloadTag(session_, number); }
  static Tag PayloadTag(uint32_t session, uint64_t number) {
    return {Channel::kPair, kPayloads | number, session};
  }
  // The session is over, because of `why`: the base has lost the peer, or the peer has broken the rules.
  void Lose(const absl::Status& why);

 private:
  static constexpr uint64_t kPayloads = uint64_t{1} << 63;
  using Handler = void (ControlLine::*)(uint32_t session, const absl::StatusOr<LineRecord>& line);

  bool begins() const { return base_->self() < peer_; }
  void TellBegin();
  void SendTagged(Tag tag, const LineRecord& line);
  void Receive(Tag tag, Handler then);  // any thread
  void ExpectGreeting();
  void ExpectRecord(uint64_t step);
  void OnGreeting(uint32_t session, const absl::StatusOr<LineRecord>& line);
  void OnRecord(uint32_t session, const absl::StatusOr<LineRecord>& line);
  void Begin(uint32_t session);
  void EndSession();
  void AskAgainLater();
  void AskAgain();

  Loop* const loop_;
  PeerGroup* const base_;
  const Rank peer_;
  Owner* const owner_;
  uint64_t seed_;
  bool closed_ = false, watched_ = false;
  uint32_t session_ = 0;  // 0: none
  bool joined_ = false;   // the peer knows it
  uint32_t last_lost_ = 0;
  uint64_t sent_ = 0, received_ = 0;  // records of the session
  bool greeting_ = false;    // a Recv of one is pending; if watched: the base has not lost the peer
  bool telling_ = false;     // a Send of one is
  bool want_again_ = false;  // was asked for meanwhile
  bool reunite_ = false;  // a session was lost, and is to be replaced as soon as the peer is there
  absl::Duration pause_;
  std::optional<Loop::TimerId> timer_;
};

}  // namespace gg::verbs

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_VERBS_CONTROL_LINE_H_
