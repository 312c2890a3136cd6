// SPDX-License-Identifier: Apache-2.0
//
// The message buffers of every exchange unit and what is known about them: one receive buffer, and
// send buffers that are taken from a list, so that a peer that takes nothing holds none that
// another peer's message needs. A unit has two send buffers, of which the latest keeps its snapshot
// for one step more, and gets another one only when all are held: at most
// 2 + kHeldPerPeer x (peers that have ever held one at the same time), counting no more
// than LinkBound peers: beyond that many stuck ones, messages to the others are skipped too.
// They are used again, so that a run in which the transport keeps up allocates nothing.
//
// Messages travel in `format` (worker/wire). What was sent is afterwards what the partner decodes, so
// that a difference to it is the same on both sides; in fp32 nothing changes.
//
// Large messages are paced: a worker that is a round ahead would otherwise share its partner's link with the message of
// the round before, which somebody else still sends there and which the partner waits for; from four workers on such steps
// took twice as long. So a message is held here until its receiver has told, by an empty message
// with the tag {kExchange, round, kAdmission}, that nothing of earlier rounds is under way to it, or until the sender is so
// many rounds further that the receiver must have left the round out. Nobody waits for that: held messages leave from the transport's threads.
//
// Buffers are filled and read in the order of a stream, which the host does not wait for: a message leaves when the stream has come
// there, and where the device may still read what came last, the next message of the unit goes into another buffer. They lie in the device's
// own memory where a message goes and comes without the host (worker/wire/message_buffer.h).
//
// On a device with memory of its own, passes over messages run on two helper threads, so that they
// hold up neither the stream nor the caller: one encodes and sends, the other takes the norms of what
// arrives. An error of the device there aborts this object.
//
// Buffers are lent to the transport; they and this object live until the last Done has run, hence
// shared ownership.
//
// Thread-safety: the calls are for one thread (the training thread), except Abort. Callbacks of the
// transport come from any thread and only flag completion.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_INFLIGHT_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_INFLIGHT_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "kernels/device.h"
#include "worker/exchange/messaging/fragment_codec.h"
#include "worker/transport/transport.h"
#include "worker/wire/float_link.h"
#include "worker/wire/host_queue.h"

namespace gg {

struct InflightOptions {
  // For large messages. The caller is done with Sent and Received before its next Outgoing and
  // PostRecv of any unit, so all units share one buffer each way while the transport keeps up.
  bool one_at_a_time = false;
  std::shared_ptr<MessageSlots> slots = nullptr;  // holds the buffers, if set
  // False if the caller is done with Sent before the unit's next Outgoing, which saves a buffer.
  bool keeps_snapshot = true;
  // Messages are complete at Send, and their header gives their length (MessageSlots::FloatsIn).
  bool may_be_short = false;
};

class Inflight : public std::enable_shared_from_this<Inflight> {
 public:
  // `floats[u]` is the size of unit u's message. `stream`: of all that touches Received, Outgoing and Sent. `device`, `stream`,
  // `group` and `clock` must outlive the use of the result, not its life.
  static absl::StatusOr<std::shared_ptr<Inflight>> Create(Device& device, Stream& stream,
                                                          PeerGroup& group, Clock& clock,
                                                          const std::vector<size_t>& floats,
                                                          WireFormat format = {},
                                                          InflightOptions options = {});

  // The messages of a round are paced where they have so many bytes together: below, a link is shared for too short a time
  // to be worth a message.
  static constexpr size_t kPacedFrom = 16 << 10;
  // The block of an admission's tag: beyond every unit.
  static constexpr uint32_t kAdmission = uint32_t{1} << 31;
  // `round` begins, in which messages come `from` (if it is not -1) and go `to`. For several partners, once each. Rounds
  // only grow.
  void Meet(uint64_t round, Rank from, Rank to);
  // Rounds that workers may be apart while nothing is left out: after ceil(log2 p) each has waited for what all the others
  // had sent. 0 where messages are not paced. What is older is over.
  uint64_t apart() const { return apart_; }
  // `to` may be sent what belongs to rounds up to `round`. From any thread.
  void OnAdmitted(Rank to, uint64_t round);
  // Nothing of rounds below `round` is held any more.
  void ReleaseHeld(uint64_t round);
  // Waits until nothing is held, and holds nothing after `deadline`.
  void Flush(absl::Time deadline);

  // Expects the message of (unit, step), in place of one of another step that was never awaited.
  // False while a receive that was given up still holds the buffer.
  bool PostRecv(int unit, uint64_t step, Rank from);

  // Waits for the message that PostRecv expects. OK: it is whole in Received() until the next
  // PostRecv. kDeadlineExceeded: it was not there in time and is given up. Else the transport's
  // error, or the status given to Abort.
  absl::Status Await(int unit, uint64_t step, absl::Time deadline);
  Flat Received(int unit);
  // Its Euclidean norm.
  double ReceivedNorm(int unit);
  // Waits until Await would not, and returns true, or until `enough` is; that is asked anew after Wake.
  bool Ended(int unit, uint64_t step, absl::Time deadline, absl::FunctionRef<bool()> enough);
  // From any thread.
  void Wake();

  // Messages of one unit to one peer that may be under way at the same time.
  static constexpr int kHeldPerPeer = 2;
  // How many there are.
  int HeldBy(Rank peer, int unit);
  // Whether a message of `round` to `to` has not left yet.
  bool HeldBack(Rank to, uint64_t round);
  // Waits until the peer holds fewer than `limit`, and returns true, or until `enough` is; as Ended.
  bool HasRoom(Rank peer, int unit, absl::Time deadline, absl::FunctionRef<bool()> enough,
               int limit = kHeldPerPeer);
  // With one_at_a_time, the peer that holds the latest send buffer if none is free; else -1.
  Rank HolderOfAll();
  // The send buffer for the unit's message of `step` to `to`, to be filled before Send. Empty when
  // the peer holds kHeldPerPeer messages still at `deadline`, or after Abort. With `to` -1 it is a
  // snapshot that stays here, and Send must not follow. An error is that of
  // the device, out of memory.
  absl::StatusOr<Flat> Outgoing(int unit, uint64_t step, Rank to, absl::Time deadline);
  // What Outgoing of (unit, step) gave, as the stream will have filled it. An error is the device's.
  absl::Status Send(int unit, uint64_t step, Rank to);
  // What the unit's messages hold. Before its first Send.
  void Describe(int unit, BlockKinds kinds) { kinds_[unit] = std::move(kinds); }
  FloatLink& link() { return *link_; }
  // Waits until Sent may be given to the device: at once, unless a helper thread is still to encode
  // it. An error is the status of Abort.
  absl::Status AwaitEncoded(int unit, uint64_t step);
  // What was sent at `step`, as the partner decodes it, unchanged until the second Outgoing of the unit after that.
  Flat Sent(int unit, uint64_t step);
  // Of a message that is filled or received.
  size_t WireBytes(ConstFlat message) const { return link_->WireBytes(Used(message).size()); }
  size_t SendBuffers(int unit) const { return units_[IndexOf(unit)].send.size(); }

  struct SendFailure {
    Rank to;
    uint64_t step;
    absl::Status status;
  };
  // The sends that have failed since the last call.
  std::vector<SendFailure> TakeSendFailures();

  // From any thread. The first status stays.
  void Abort(absl::Status why);
  absl::Status aborted();
  // The owner's last call, while device and group still exist: ends the helper threads.
  void Close();

 private:
  enum class RecvState { kIdle, kPosted, kAbandoned, kDone };
  struct RecvSlot {
    std::unique_ptr<MessageBuffer> buffer;
    // On devices that may still read a message when the next one is expected: the buffer of the one before, and when the device has
    // read it.
    std::unique_ptr<MessageBuffer> other;
    std::shared_ptr<Event> other_read;
    RecvState state = RecvState::kIdle;
    int unit = 0;
    uint64_t step = 0;
    Rank from = -1;
    absl::Status result;
    HostQueue::Ticket measured = 0;  // of incoming_; `buffer` and `norm` are its task's until then
    double norm = 0;
  };
  struct SendSlot {
    std::shared_ptr<MessageBuffer> buffer;
    uint64_t step = 0;
    Rank holder = -1;               // whom a Send under way goes to; -1: the buffer is free
    HostQueue::Ticket encoded = 0;  // of outgoing_
  };
  struct Held {
    int unit = 0;
    size_t slot = 0;
    Flat values;
    uint64_t round = 0;
    Rank to = -1;
    bool filled = false;                                 // the stream has come there
    bool released = false;                               // needs no admission any more
    std::unique_ptr<FloatLink::Wire> encoded = nullptr;  // once filled
  };
  struct Admission {
    uint64_t round = 0;
    Rank from = -1;
  };
  struct Unit {
    size_t floats = 0;
    RecvSlot recv;
    std::vector<SendSlot> send;
    size_t latest = 0;  // in `send`: what Outgoing gave last
  };

  Inflight(Device& device, Stream& stream, std::shared_ptr<FloatLink> link, Clock& clock,
           size_t peers)
      : device_(device),
        stream_(stream),
        link_(std::move(link)),
        clock_(clock),
        open_until_(peers, 0) {}
  absl::StatusOr<std::unique_ptr<MessageBuffer>> Allocate(size_t floats);
  int HeldLocked(Rank peer, int unit) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  Tag TagOf(int unit, uint64_t step) const;
  // The part of a buffer that its message takes.
  ConstFlat Used(ConstFlat message) const;
  int IndexOf(int unit) const { return options_.one_at_a_time ? 0 : unit; }  // in units_
  SendSlot& SlotOf(int unit, uint64_t step);
  // Makes a buffer of the slot, which is idle, ready for the next message.
  absl::Status Turn(RecvSlot& slot);
  // The message lies in its buffer: sends it, or holds it until it may leave.
  void OnFilled(int unit, size_t slot, uint64_t round, Flat values);
  // Takes the buffer back from the receive that holds it.
  void GiveUp(int unit);
  // Sends what is due of admissions_, as if the receive of `ending` were over.
  void Admit(const RecvSlot* ending = nullptr);
  void SendNow(Held message);
  // They need no admission any more.
  void Release(absl::FunctionRef<bool(const Held&)> which);
  // What is filled and released.
  void SendReleased();
  void OnReceived(int unit, absl::Status status);
  // On the thread of incoming_.
  absl::Status Measure(RecvSlot& slot);
  // Waits for a helper's task. An error is the status of Abort.
  absl::Status AwaitTask(HostQueue& queue, HostQueue::Ticket ticket);
  void OnSent(int unit, size_t slot, absl::Status status);

  InflightOptions options_;
  std::vector<size_t> floats_;  // by unit, as is the next
  std::vector<BlockKinds> kinds_;
  Device& device_;
  Stream& stream_;
  const std::shared_ptr<FloatLink> link_;
  Clock& clock_;
  Monitor monitor_;
  std::vector<Unit> units_;  // states guarded by monitor_.mu; buffers belong to whom the state says
  std::vector<SendFailure> failures_ ABSL_GUARDED_BY(monitor_.mu);
  uint64_t apart_ = 0;
  std::vector<uint64_t> open_until_
      ABSL_GUARDED_BY(monitor_.mu);  // by rank: 1 + the last round it has admitted
  std::vector<Held> held_ ABSL_GUARDED_BY(monitor_.mu);
  std::vector<Admission> admissions_ ABSL_GUARDED_BY(monitor_.mu);  // not sent yet
  absl::Status aborted_ ABSL_GUARDED_BY(monitor_.mu);
  std::unique_ptr<Stream> norm_stream_;  // of incoming_; null: not needed so far
  // Two, so that no norm waits behind a message that the stream has not filled yet.
  HostQueue outgoing_, incoming_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_INFLIGHT_H_
