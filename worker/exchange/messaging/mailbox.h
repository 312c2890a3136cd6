// SPDX-License-Identifier: Apache-2.0
//
// Pushes: messages that nobody waits for. A push is a note of a few words, which the receiver
// always expects, and a body of floats. An PushOutbox sends them and an Inbox receives them; the
// mailbox is what the two share: the wire format, the limits, and one wait for news from either.
//
// Tags: the n-th note to a peer is {kExchange, RoundNotes::kFirst + n, 1}, its k-th body
// {kExchange, RoundNotes::kFirst + k, 2}: beyond every training step, so that they never expire.
// On the channel to a peer a body follows its note, and only then comes the next note.
//
// Buffers are lent to the transport, so all three objects live until the last Done has run.
//
// Thread-safety: thread-safe. Its lock is taken last.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_MAILBOX_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_MAILBOX_H_

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "core/clock.h"
#include "core/status.h"
#include "worker/exchange/messaging/round_notes.h"
#include "worker/wire/float_link.h"

namespace gg {

struct PushNote {
  uint64_t kind = 0;    // of the method
  uint64_t step = 0;    // of the sender
  uint64_t number = 0;  // of the method: what an answer answers, how many there were
  double weight = 0;
};

class Mailbox {
 public:
  static constexpr int kHeldPerPeer = 2;  // bodies, in each direction
  using Words = std::array<uint64_t, 6>;  // a note: kind, step, number, weight, floats, body number
  static Tag NoteTag(uint64_t n) { return {Channel::kExchange, RoundNotes::kFirst + n, 1}; }
  static Tag BodyTag(uint64_t k) { return {Channel::kExchange, RoundNotes::kFirst + k, 2}; }

  // Bodies hold up to `max_floats` and travel in `format`; `pool` bounds the buffers of each
  // direction (0: kHeldPerPeer per peer). `stream` orders all that touches bodies. `device`,
  // `stream`, `group` and `clock` must outlive the use of the mailbox, not its life.
  Mailbox(Device& device, Stream& stream, PeerGroup& group, Clock& clock, int size,
          size_t max_floats, int pool = 0, WireFormat format = {})
      : device_(device),
        stream_(stream),
        link_(FloatLink::Create(group, format)),
        clock_(clock),
        size_(size),
        max_floats_(max_floats),
        pool_(pool > 0 ? std::min(pool, kHeldPerPeer * (size - 1)) : kHeldPerPeer * (size - 1)) {}

  FloatLink& link() { return *link_; }  // of the bodies

  // Waits for news: an arrival, the end of a push or the loss of a peer since the last Inbox::Take,
  // or a failure that has not been taken. kDeadlineExceeded: none came; or the status of Abort.
  absl::Status Await(absl::Time deadline) {
    MutexLock lock(&monitor_.mu);
    const auto ready = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return news_ || failures_ || !aborted_.ok();
    };
    const bool came = clock_.Await(monitor_, ready, deadline);
    if (!aborted_.ok()) return aborted_;
    return came ? absl::OkStatus()
                : WithCause(absl::DeadlineExceededError("nothing had arrived"),
                            ErrorCause::kSilence);
  }
  // Counts as news.
  void Wake() { Set(news_, true); }
  // The first status stays.
  void Abort(absl::Status why) {
    MutexLock lock(&monitor_.mu);
    aborted_.Update(std::move(why));
    monitor_.changed.NotifyAll();
  }
  absl::Status aborted() {
    MutexLock lock(&monitor_.mu);
    return aborted_;
  }

 private:
  friend class Inbox;
  friend class PushOutbox;

  void Set(bool& flag, bool value) {
    MutexLock lock(&monitor_.mu);
    flag = value;
    if (value) monitor_.changed.NotifyAll();
  }

  Device& device_;
  Stream& stream_;
  const std::shared_ptr<FloatLink> link_;
  Clock& clock_;
  const int size_;
  const size_t max_floats_;
  const int pool_;
  Monitor monitor_;
  bool news_ = false, failures_ = false;  // written by Set
  absl::Status aborted_ ABSL_GUARDED_BY(monitor_.mu);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_MAILBOX_H_
