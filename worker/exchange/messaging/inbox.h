// SPDX-License-Identifier: Apache-2.0
//
// Receives pushes (mailbox.h). The receive of a body is posted as soon as its note is there: at
// most kHeldPerPeer bodies of a peer and a bounded pool in all. What comes beyond that waits in the
// transport or with its sender. A body's memory is free when the stream has reached its Release.
//
// kWindow notes are expected, so that a broken connection may swallow kWindow - 1 and cut nobody
// off; what kHeldPerPeer later notes have overtaken is given up. After a loss the peer is expected
// again as soon as the transport allows, from the last number on, which it may not know has arrived.
// In a large view no note is expected: each is read when the transport tells of it (PeerGroup::Watch).
//
// Thread-safety: for the training thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_INBOX_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_INBOX_H_

#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "worker/exchange/messaging/mailbox.h"

namespace gg {

class Inbox : public std::enable_shared_from_this<Inbox> {
 public:
  static constexpr int kWindow = 4;
  static constexpr int kWidestWindow = 256;

  // Expects notes from every peer at once.
  static std::shared_ptr<Inbox> Create(std::shared_ptr<Mailbox> mailbox);

  struct Arrival {
    Rank from = -1;
    PushNote note;
    Flat body;            // until Release
    absl::Status status;  // not OK: the body did not come (lost, damaged, larger than max_floats)
    const void* handle = nullptr;
    // Of the body, taken on arrival where the training thread has a device to keep busy.
    std::optional<double> norm = std::nullopt;
  };
  // What has come since the last call, and expects more. Those of one peer are in order, except
  // that a note alone may overtake bodies: a body waits for the one before it, until that has come
  // or is given up.
  std::vector<Arrival> Take();
  // The body is not read any more. Every arrival of Take must be released.
  absl::Status Release(const Arrival& arrival);

  // Nothing is heard of the peer, though it is due: more notes in a row may have been lost than are
  // expected. Twice as many are, up to kWidestWindow, until one comes.
  void LookFurther(Rank from);

  // Whether a note of the peer has come damaged since the last call: what it announced, nobody will hear of.
  bool TakeDamage(Rank from);

  // The peer has said that it sends nothing more, long enough ago: its bodies that have not come, though
  // their notes have, are given up. True: there is something of it still to be taken, what waited
  // behind a lost body included.
  bool GiveUp(Rank from);

  // False from the loss of the peer until it is connected again.
  bool Reachable(Rank peer);

 private:
  enum class State { kFree, kPosted, kEnded };  // kEnded: without a note
  struct NoteSlot {
    State state = State::kFree;
    uint64_t number = 0;
    Mailbox::Words words{};
    absl::Status status;
  };
  struct Inbound {
    Rank from = -1;
    PushNote note;
    size_t floats = 0;
    uint64_t number = 0;  // of the last note when its receive was posted, of its own before
    uint64_t body_number = 0;
    bool posted = false, done = false, taken = false;
    std::unique_ptr<Buffer> buffer;
    std::optional<double> norm;
    absl::Status status;
  };
  struct Peer {
    bool lost = false;
    bool rewind = false;  // the window is to begin anew
    bool damaged = false;
    uint64_t next_expected = 0;
    uint64_t latest = 0;  // 1 + number of the last note that came
    int window = kWindow;
    std::list<NoteSlot> slots;  // receives write into them: they stay where they are
  };

  explicit Inbox(std::shared_ptr<Mailbox> mailbox)
      : box_(std::move(mailbox)), group_(box_->link().group()), peers_(box_->size_) {}

  void LookForLoss(Rank from);
  bool Watch();  // false: the group cannot
  void OnWaiting(Rank from, Tag tag);
  void OnPresence(Rank peer, const absl::Status& status);
  void OnNote(Rank from, NoteSlot& slot, absl::Status status);
  void ReadNoteLocked(Rank from, const NoteSlot& slot) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Begins the window of a peer that was lost anew, with the last number once more: the peer may not
  // know that it came. False while receives of the old window are still to end.
  bool Rewound(Rank from);
  void Expect(Rank from);
  void CancelOvertaken(Rank from);
  // `may_allocate`: not where the device calls the host.
  void PostBodies(bool may_allocate = true);
  void Free(const void* arrival, bool may_allocate);
  // Whether there is memory to receive one more body. Without, it is tried again at the next Take.
  bool AllocateSpare();

  const std::shared_ptr<Mailbox> box_;
  PeerGroup& group_;
  bool watched_ = true;  // until Create has found otherwise
  Mutex mu_;
  // States guarded by mu_; words and buffers belong to whom the state says.
  std::vector<Peer> peers_;
  std::list<std::shared_ptr<Inbound>> inbound_ ABSL_GUARDED_BY(mu_);
  std::vector<std::unique_ptr<Buffer>> free_incoming_ ABSL_GUARDED_BY(mu_);
  int receiving_ ABSL_GUARDED_BY(mu_) = 0;  // buffers out of free_incoming_
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_INBOX_H_
