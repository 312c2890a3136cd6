// SPDX-License-Identifier: Apache-2.0
//
// Sends pushes (mailbox.h). The sender never blocks and is refused instead: at most kHeldPerPeer
// bodies per peer and a bounded pool in all. A push leaves when the stream has filled its body. A
// note that could not be sent gives its number to the next one; bodies are numbered once.
//
// A push can be lost unnoticed (the transport's Done(OK) means that memory is free). A failed send
// is reported, so that a method can take back what the body carried; rarely it has arrived anyway.
//
// Thread-safety: for the training thread, except HeldBack. Must be owned by a shared_ptr.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_OUTBOX_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_OUTBOX_H_

#include <list>
#include <memory>
#include <utility>
#include <vector>

#include "worker/exchange/messaging/mailbox.h"

namespace gg {

class PushOutbox : public std::enable_shared_from_this<PushOutbox> {
 public:
  static constexpr int kQueuedPerPeer = 8;  // pushes without a body included

  explicit PushOutbox(std::shared_ptr<Mailbox> mailbox)
      : box_(std::move(mailbox)), peers_(box_->size_) {}

  // Memory for a body to `to`, of max_floats, to be filled and given to Push. Empty when the peer
  // or all together hold as many as they may. An error is that of the device, out of memory.
  absl::StatusOr<Flat> Outgoing(Rank to);
  // What the bodies hold that are rounded or pushed from now on.
  void Describe(BlockKinds kinds) { kinds_ = std::move(kinds); }
  // What the last Outgoing(to) gave becomes what `to` will decode of it, its first `floats`: for
  // methods in which both ends must count with the same. With an encoding it waits for the stream.
  absl::Status Round(Rank to, size_t floats);
  // Sends what the last Outgoing(to) gave, its first `floats`.
  absl::Status Push(Rank to, const PushNote& note, size_t floats);
  // Sends the note alone. False when too many wait for the peer already.
  bool Push(Rank to, const PushNote& note);

  struct Failure {
    Rank to = -1;
    PushNote note;
    size_t floats = 0;
    absl::Status status;
    std::unique_ptr<Buffer> body;  // what it carried; null: a note alone
  };
  // The pushes that have failed since the last call.
  std::vector<Failure> TakeFailures();

  // Pushes whose memory or note is not free yet.
  int UnderWay(Rank to);
  // Whether a push of the sender's `step` to the peer has not left yet: it waits for the stream, or its body for the end of its note.
  bool HeldBack(Rank to, uint64_t step);

 private:
  struct Outbound {
    PushNote note;
    size_t floats = 0;
    BlockKinds kinds;
    uint64_t body_number = 0;
    Mailbox::Words words{};
    std::unique_ptr<Buffer> buffer;  // null: a note alone
    bool filled = true;              // the stream has come there
  };
  struct Peer {
    bool announcing = false;  // a note is under way
    uint64_t next_note = 0, next_body = 0;
    int bodies = 0;                              // lent, or given by Outgoing
    std::list<std::shared_ptr<Outbound>> queue;  // an empty one takes no memory
    std::unique_ptr<Buffer> offered;             // by Outgoing
  };

  void Announce(Rank to);
  void OnAnnounced(Rank to, const std::shared_ptr<Outbound>& push, const absl::Status& status);
  void OnBodySent(Rank to, const std::shared_ptr<Outbound>& push, absl::Status status);
  void FailLocked(Rank to, Outbound& push, absl::Status status) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void FreeLocked(Rank to, Outbound& push) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  std::unique_ptr<Buffer> TakeBodyLocked(Rank to, Outbound& push)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void EnqueueLocked(Rank to, std::shared_ptr<Outbound> push) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Whether the caller is to announce the first push that waits for the peer.
  bool MayAnnounceLocked(Rank to) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::shared_ptr<Mailbox> box_;
  BlockKinds kinds_;
  Mutex mu_;
  std::vector<Peer> peers_;               // guarded by mu_, except `offered`
  int sending_ ABSL_GUARDED_BY(mu_) = 0;  // buffers out of free_outgoing_
  std::vector<std::unique_ptr<Buffer>> free_outgoing_ ABSL_GUARDED_BY(mu_);
  std::vector<Failure> failures_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_OUTBOX_H_
