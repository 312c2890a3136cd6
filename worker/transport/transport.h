// SPDX-License-Identifier: Apache-2.0
//
// How bytes get from one worker to another. A Transport is one process's end; Join() opens it
// towards the members of one view as a PeerGroup, on which tagged messages are sent and received by
// rank. To write a new transport: a folder worker/transport/<name>/ with one factory, a line in the
// registry of worker/daemon, and the conformance suite of tests/conformance/transport instantiated
// for it.
//
// The contract, all of it tested by that suite:
//  * A Done runs exactly once, never inside the call that was given it, on a thread of the transport.
//    It must not block and must not call back into the transport except Send, Recv and CancelRecv.
//  * Memory is lent from the call until its Done: the sender's may not be changed, the receiver's not
//    be read.
//  * Tags match exactly. A message may arrive before its Recv is posted: it waits, up to
//    TransportOptions::unexpected_bytes per peer and LinkBound times that in all; beyond that the
//    peer is held back (its Sends stay pending), nothing is lost.
//  * Two messages with the same tag between the same two ranks are an error of the caller
//    (kAlreadyExists).
//  * Messages to one peer on one channel arrive in the order they were sent; different peers are
//    independent.
//  * A message arrives whole and checked or not at all (kDataLoss on a checksum error): a receiver's
//    Done(OK) means that every byte is there. A receiver whose size differs from the message's gets
//    kInvalidArgument, unless the tag allows a shorter message (short_messages.h).
//  * Messages of another job or view are dropped and counted, never delivered.
//  * The loss of a peer ends that peer's operations with kUnavailable, others go on.
//  * In a large view (link_bound.h) idle connections are closed, and opened again when they are
//    needed. None of the above changes, but a loss is then found by the next Send or Connect, or
//    while a Send or Recv waits.
//
// Send's Done(OK) means that the memory is free again, not that the peer has read it.
//
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_TRANSPORT_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_TRANSPORT_H_

#include <algorithm>
#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "core/ids.h"
#include "core/small_function.h"

namespace gg {

using ConstBytes = absl::Span<const uint8_t>;
using Bytes = absl::Span<uint8_t>;
using Done = SmallFunction<void(absl::Status)>;

// What a message is for. The numbers are part of the wire contract.
enum class Channel : uint16_t {
  kExchange = 1,  // gradients, weights, momentum; step = round of the exchange, block = unit
  kCollective =
      2,       // phases of an all-reduce; step = running number of the collective, block = phase
  kTrade = 3,  // the sample ring, or the messages of a script or DDP job (trade_steps.h)
  kPair = 4,   // what two ends of a transport agree on (worker/transport/verbs/control_line.h)
};

// On the wire a tag is accompanied by job and view, which the group adds.
struct Tag {
  Channel channel;
  uint64_t step;
  uint32_t block;
  friend auto operator<=>(const Tag&, const Tag&) = default;
};

struct PeerStats {
  uint64_t sent_messages = 0, sent_bytes = 0;          // completed Sends, payload bytes
  uint64_t received_messages = 0, received_bytes = 0;  // completed Recvs, payload bytes
  uint64_t dropped_stale = 0, dropped_checksum = 0;
  // Of those above, the ones that went over RDMA.
  uint64_t rdma_sent_messages = 0, rdma_sent_bytes = 0;
  uint64_t rdma_received_messages = 0, rdma_received_bytes = 0;
  uint64_t rdma_registered_bytes = 0;  // now, of what was prepared
};

// The twin of some memory of the host: as many bytes on a device, which RDMA cards may reach and the host must not touch. Its owner
// implements it. Calls come one at a time.
class DeviceTwin {
 public:
  virtual ~DeviceTwin() = default;
  // The first call, and the only one where the transport has no use for it: the addresses, in whole pages that begin with the memory.
  virtual absl::StatusOr<Bytes> Allocate() = 0;
  // A dma-buf that stands for those pages, as a file descriptor that the caller closes. An error says why there is none.
  virtual absl::StatusOr<int> Export() = 0;
  // Copies `bytes` from `offset` on to the same place of the host's memory, without blocking. `done` runs once, on any thread.
  virtual void CopyToHost(size_t offset, size_t bytes, Done done) = 0;
};

// Memory that a transport has prepared; see PeerGroup::Prepare.
class PreparedMemory {
 public:
  virtual ~PreparedMemory() = default;

  // Whether it has a twin (PeerGroup::PrepareTwin) that the transport uses: a message lies in either of the two then. Otherwise the twin
  // may go.
  virtual bool has_twin() const { return false; }
  // Whether one to `peer` is best sent from the twin now. If its way has changed before it leaves, the transport sees to a copy.
  virtual bool SendsFromTwin(Rank peer) const {
    (void)peer;
    return false;
  }
  // Before each Recv, which is given the host's memory.
  virtual void Expect() {}
  // After its Done(OK): whether the message lies in the twin.
  virtual bool ReceivedInTwin() const { return false; }
};

// See PeerGroup::Watch. Both run under the rules of a Done, any number of times, until the group is destroyed.
struct PeerWatcher {
  // A message has arrived, whole or corrupt, and no Recv is posted for it.
  std::function<void(Rank from, Tag tag)> waiting;
  // Not OK: the peer is lost. OK: it is back.
  std::function<void(Rank peer, const absl::Status& status)> presence;
};

// A message of this size is a transfer. Smaller ones, such as control messages, extend no deadline.
inline constexpr size_t kMinTransferBytes = 64 << 10;

// One process's end of one view. Destroying it ends all its operations with kCancelled before it
// returns.
class PeerGroup {
 public:
  virtual ~PeerGroup() = default;
  virtual const View& view() const = 0;
  virtual Rank self() const = 0;

  // `to` and `from` are ranks of the view other than self(); anything else is kInvalidArgument
  // through Done. An empty message is allowed.
  virtual void Send(Rank to, Tag tag, ConstBytes from, Done done) = 0;
  virtual void Recv(Rank from, Tag tag, Bytes into, Done done) = 0;

  // Messages to or from `peer` will follow soon: the connection that they need is made now, so that the first of them does not wait
  // for it. Where there is room for one; a peer that is not reached is found out now, as by a Send. Ranks that are no peers are left
  // out.
  virtual void Connect(Rank peer) { (void)peer; }

  // This member talks to its peers in every step, however many they are: no link is closed for being idle.
  virtual void KeepLinks() {}

  // For messages that any peer may send at any time, in place of a Recv posted for each peer. `watcher` also hears of the messages
  // that wait already, and of the peers that are lost. False: the view is small, or the group cannot do it; post those Recvs.
  virtual bool Watch(const PeerWatcher& watcher) {
    (void)watcher;
    return false;
  }

  // Gives up a pending Recv: its Done runs soon with kCancelled, or with what it was about to run
  // with. A message that arrives for it later is dropped. Nothing happens when no such Recv is
  // pending.
  virtual void CancelRecv(Rank from, Tag tag) = 0;

  // Everything on `channel` with a step below `step` is over: pending Recvs end with kCancelled,
  // waiting and later messages are dropped and counted. Monotonic per channel.
  virtual void Expire(Channel channel, uint64_t step) = 0;

  // Says that `memory`, or parts of it, will be lent to Send and Recv again and again: a transport that moves bytes from and to
  // registered memory registers it once. Only a matter of speed. The returned value, null where there is nothing to prepare, is
  // destroyed when no operation uses the memory, before the memory and the group are.
  virtual std::unique_ptr<PreparedMemory> Prepare(Bytes memory) {
    (void)memory;
    return nullptr;
  }

  // As Prepare, for memory of the host whose messages may lie on a device instead: a transport that reaches both uses `twin`, and
  // Send may then be given addresses of it. Otherwise only the host's memory is prepared. `twin` outlives the result.
  virtual std::unique_ptr<PreparedMemory> PrepareTwin(Bytes memory, DeviceTwin& twin) {
    (void)twin;
    return Prepare(memory);
  }

  // How the transport reaches the memory of devices, for humans: "GPU memory by dma-buf"; "" where nobody has asked for it.
  virtual std::string DescribeTwins() const { return ""; }

  // For deadlines that apply to silence. None of these blocks or takes a lock.
  // The time since a chunk of a transfer has come from `peer`, on `channel` or on any.
  virtual absl::Duration Silence(Rank /*peer*/, std::optional<Channel> /*channel*/) const {
    return absl::InfiniteDuration();
  }
  // The shortest of all peers.
  absl::Duration OwnSilence(std::optional<Channel> channel = std::nullopt) const {
    absl::Duration shortest = absl::InfiniteDuration();
    for (Rank peer = 0; peer < view().size(); ++peer)
      shortest = std::min(shortest, Silence(peer, channel));
    return shortest;
  }
  // Likewise, but transfers between other members count too, as NoteRemoteTransfer reports them.
  virtual absl::Duration ViewSilence() const { return OwnSilence(); }
  virtual void NoteRemoteTransfer() {}
  // No peer counts as silent before `until`, in real time. Each call replaces the last.
  virtual void ExcuseSilence(absl::Time /*until*/) {}

  virtual PeerStats stats() const = 0;  // sum over the peers
  virtual std::string DescribePeer(
      Rank peer) const = 0;  // "grpc over unix socket, connected", for humans
  // By name the transport that messages to `peer` take now, where a group has several; "": the one that it was made by.
  virtual absl::string_view WayTo(Rank peer) const {
    (void)peer;
    return "";
  }
};

struct TransportOptions {
  size_t unexpected_bytes = 256 << 20;  // per peer
  size_t chunk_bytes = 1 << 20;         // largest piece of a message on the wire
  // Members join a view at different moments: how long a peer that is first is kept waiting,
  // nothing lost, before it is told that this end is not in that view.
  absl::Duration join_grace = absl::Seconds(30);
};

class Transport {
 public:
  virtual ~Transport() = default;  // its groups have been destroyed
  virtual absl::string_view name() const = 0;
  // What the coordinator hands to the other members as Member::address.
  virtual std::string local_address() const = 0;
  // Opens the view for `job_id`. view.members[self].address must be local_address(). Connections
  // are made when first used, or by PeerGroup::Connect. Several groups may be open at once (an old view drains while the next
  // begins).
  virtual absl::StatusOr<std::unique_ptr<PeerGroup>> Join(absl::string_view job_id,
                                                          const View& view, Rank self) = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_TRANSPORT_H_
