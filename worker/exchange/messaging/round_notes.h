// SPDX-License-Identifier: Apache-2.0
//
// How workers that have lost step find each other again. A worker that misses its partner asks it
// where it is; the question carries a round of the asker's. Any note is a sign of life, and a worker
// that learns of a later round than its own goes on from there (rounds.h). Nothing is sent while
// nobody is waited for.
//
// Questions are read when a step begins, with two exceptions, which are answered at once from the
// transport's threads. A question about a round that this worker has passed: what it has to say in
// that round has been sent before the answer, or will not be. And every question while this worker
// does something else between two steps: it stands aside, and need not be waited for in the rounds
// after its last one. Who asks about a round of which something is still held back for it (HeldBack)
// gets that for an answer.
//
// The n-th note from one worker to another has the tag {kExchange, kFirst + n, 0}: beyond every
// training step, so that it never expires. It is four little-endian words of 8 bytes, a
// RoundNote::Kind and the three of a RoundPlace, which are below kFirst. Anything else is not heard. One note per peer is under way at
// most, and the latest one waits for it; kWindow are expected, so that up to kWindow - 1 that a broken
// connection swallowed cut nobody off. A peer whose connection has broken is listened to again at each step, and when it is asked: who
// waited for its messages to do so would not hear one that is in another round. Memory: (kWindow + 2) x 32 bytes per peer.
// In a large view no note is expected: each is read when the transport tells of it (PeerGroup::Watch).
//
// Thread-safety: thread-safe. Lives until the last Done has run, hence shared ownership; after Close
// no callback calls the group.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_ROUND_NOTES_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_ROUND_NOTES_H_

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/base/call_once.h"
#include "absl/status/status.h"
#include "core/ids.h"
#include "core/sync.h"
#include "worker/transport/transport.h"

namespace gg {

// The last round that a worker has done; and how many rounds it had left out when it and the others
// were about to begin `met_at` together, the first step of an epoch.
struct RoundPlace {
  uint64_t round = 0, met_at = 0, left_out = 0;
};

// What has come from one peer since it was looked at last.
struct RoundNote {
  enum Kind : uint64_t { kAnswer = 0, kQuestion = 1, kAside = 2 };
  Rank from = -1;
  RoundPlace place;       // the latest
  bool question = false;  // any of them was one that has not been answered
  bool aside = false;     // the last one says that the peer stands aside
};

class RoundNotes : public std::enable_shared_from_this<RoundNotes> {
 public:
  static constexpr uint64_t kFirst = uint64_t{1} << 62;
  static constexpr int kWindow = 4;

  // `group` must outlive the use of the result, not its life.
  static std::shared_ptr<RoundNotes> Create(PeerGroup& group, int size) {
    return std::shared_ptr<RoundNotes>(new RoundNotes(group, size));
  }

  // The round is told as one before the oldest of the last two of which something is held back for `to`.
  // Replaces an earlier note that still waits for the one under way. A question about round r carries
  // the round r - 1, so that who reads it can go on with r.
  void Tell(Rank to, RoundPlace place, RoundNote::Kind kind);
  // In the order of ranks, and expects more.
  std::vector<RoundNote> Take();
  // Expects notes of all, or of one, before the next Take.
  void Listen();
  void Listen(Rank peer);

  // `round` begins: questions about earlier ones are answered at once. Returns whom it was told that
  // this worker stands aside, which is over.
  std::vector<Rank> StepIn(RoundPlace done);
  // The round is over: all questions are answered at once with kAside, those too that nobody has
  // taken yet. With `announce` those who stand aside as well are told in any case.
  void MarkIdle(RoundPlace done, bool announce);

  // What the peer has said since Forget: that it stands aside after a round before `round`, or has
  // passed `round`.
  enum class Said { kNothing, kAside, kPassed };
  Said AboutRound(Rank peer, uint64_t round) const;
  void Forget(Rank peer);
  // Whether something of `round` that is meant for `peer` has not left yet. Called without a lock, on any
  // thread. Before the first Take.
  void HeldBack(std::function<bool(Rank peer, uint64_t round)> held_back) {
    held_back_ = std::move(held_back);
  }
  // `awaited` is called, likewise, when `peer` asks about a round of which something is held back for it: it waits for that.
  void OnAwaited(std::function<void(Rank peer, uint64_t round)> awaited) {
    awaited_ = std::move(awaited);
  }
  // `woken` is called without a lock, on a thread of the transport, for each note. Before the first
  // Take.
  void OnNews(std::function<void()> woken) { woken_ = std::move(woken); }
  // Calls it without a note.
  void Wake() const {
    if (woken_) woken_();
  }

  void Close();

 private:
  using Words = std::array<uint64_t, 4>;  // kind, round, met_at, left_out
  // kAgain: the same number once more, as the connection broke.
  enum class State { kFree, kAgain, kPosted };
  struct Arrival {
    State state = State::kFree;
    uint64_t number = 0;
    Words words{};
  };
  struct Peer {
    uint64_t next_expected = 0;
    std::array<Arrival, kWindow> arrivals;
    std::optional<RoundNote> heard;  // since the last Take
    bool aside = false;              // by its last note
    std::optional<uint64_t> done;    // the latest round it has told of
    bool sending = false;
    uint64_t next_sent = 0;
    Words outgoing{};
    std::optional<Words> waiting;
  };

  RoundNotes(PeerGroup& group, int size) : group_(group), peers_(static_cast<size_t>(size)) {}
  Peer& peer(Rank rank) { return peers_[static_cast<size_t>(rank)]; }
  // Whether the transport tells of notes, which the first call asks it to.
  bool Watched();
  void OnWaiting(Rank from, Tag tag);
  void OnNote(Rank from, int index, const absl::Status& status);
  void Hear(Rank from, const Words& words);
  // The last round, `done` or one of the two before it, of which nothing is held back for the peer.
  uint64_t SentUpTo(Rank to, uint64_t done) const;
  bool AskedTooEarly(Rank from, const Words& question) const;
  // How the note is to be answered at once.
  std::optional<RoundNote::Kind> ReadLocked(Rank from, const Words& words, bool too_early)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Send(Rank to, uint64_t number);
  void OnSent(Rank to, const absl::Status& status);
  static Tag TagOf(uint64_t number) { return {Channel::kExchange, kFirst + number, 0}; }

  PeerGroup& group_;
  std::function<void()> woken_;
  std::function<bool(Rank, uint64_t)> held_back_;
  std::function<void(Rank, uint64_t)> awaited_;
  absl::once_flag watch_once_;
  bool watched_ = false;
  mutable Mutex mu_;
  std::vector<Peer> peers_;  // guarded by mu_; words belong to whom the state says
  std::set<Rank> heard_ ABSL_GUARDED_BY(mu_);  // whose Peer::heard is set
  std::set<Rank> told_aside_ ABSL_GUARDED_BY(mu_);
  std::optional<RoundPlace> done_ ABSL_GUARDED_BY(mu_);  // what is told
  bool aside_ ABSL_GUARDED_BY(mu_) = false;
  bool closed_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_ROUND_NOTES_H_
