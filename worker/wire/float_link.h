// SPDX-License-Identifier: Apache-2.0
//
// Floats over a PeerGroup, in the encoding of the job. fp32 is a plain pass-through: the caller's
// memory is lent to the group, without a copy. Every other encoding is written into buffers of this
// link's own, so that the caller's values are free when Send returns, and decoded before Done runs,
// on the transport's thread. The buffers are used again.
//
// Blocks that the encoding cannot carry travel in fp32 (widening.h).
//
// The rounding of a message is drawn from (seed, tag, sender), so that it does not depend on when
// or in which order messages are sent.
//
// Lives until the last Done has run, hence shared ownership. The group must outlive its use.
//
// Thread-safety: thread-safe, as PeerGroup.
#ifndef GOSSIPGRAD_WORKER_WIRE_FLOAT_LINK_H_
#define GOSSIPGRAD_WORKER_WIRE_FLOAT_LINK_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "core/sync.h"
#include "kernels/device.h"
#include "worker/transport/transport.h"
#include "worker/wire/encoding.h"
#include "worker/wire/message_buffer.h"
#include "worker/wire/widening.h"

namespace gg {

class FloatLink : public std::enable_shared_from_this<FloatLink> {
 public:
  static std::shared_ptr<FloatLink> Create(PeerGroup& group, WireFormat format);

  PeerGroup& group() { return group_; }
  const WireFormat& format() const { return format_; }
  // fp32: what is sent is what is received, and memory is lent as PeerGroup has it.
  bool exact() const { return format_.encoding == Encoding::kFp32; }
  bool widens() const { return widens_; }
  // By peer, the bytes beyond WireBytes that widened messages have had since the last call.
  struct ExtraBytes {
    size_t sent = 0, received = 0;
  };
  std::map<Rank, ExtraBytes> TakeExtraBytes();
  // Of a message without widening.
  size_t WireBytes(size_t values) const { return gg::WireBytes(format_, values); }

  // Memory that the host and `device` reach, for values that are sent from and received into it again and again. As long as the
  // link, it may end inside the last Done.
  absl::StatusOr<std::unique_ptr<Buffer>> Allocate(Device& device, size_t values);

  // Likewise, for one message after another, which may lie in the device's own memory.
  absl::StatusOr<std::unique_ptr<MessageBuffer>> AllocateMessage(Device& device, size_t values);

  // As PeerGroup::Send and Recv. A Recv may also end with kDataLoss: the bytes are no message.
  void Send(Rank to, Tag tag, ConstFlat values, Done done, const BlockKinds& kinds = {});
  void Recv(Rank from, Tag tag, Flat values, Done done);
  void CancelRecv(Rank from, Tag tag) { group_.CancelRecv(from, OnWire(tag)); }
  // The tag under which the group knows a message of this link.
  Tag OnWire(Tag tag) const;

  // Whose rounding: every sender draws its own, or all senders of this tag draw the same, so that
  // equal values stay equal.
  enum class Draw { kOwn, kCommon };
  // As Send, and `values` become what the receiver decodes.
  void SendRounded(Rank to, Tag tag, Flat values, Draw draw, Done done,
                   const BlockKinds& kinds = {});
  // The same without sending.
  void Round(Tag tag, Flat values, Draw draw, const BlockKinds& kinds = {});

  // The bytes of one message, in a buffer of this link.
  struct Wire {
    std::unique_ptr<uint8_t[]> memory;  // not cleared, so that unused pages cost nothing
    size_t capacity = 0;
    Bytes bytes;                 // at its start
    size_t used = 0, extra = 0;  // of `bytes` by the message; of those, beyond WireBytes
    std::unique_ptr<PreparedMemory> prepared;  // ends before the memory does
  };
  // SendRounded in two halves, for a message that leaves later. Null in fp32, where `values` are
  // what is sent.
  std::unique_ptr<Wire> RoundAndKeep(Tag tag, Flat values, Draw draw, const BlockKinds& kinds = {});
  void SendKept(Rank to, Tag tag, ConstFlat values, std::unique_ptr<Wire> kept, Done done);

  // For messages in which floats are not alone, and which are put together with Encode and Decode.
  Dither DitherOf(Tag tag, Draw draw) const;

 private:
  FloatLink(PeerGroup& group, WireFormat format);
  std::unique_ptr<Wire> Encoded(Tag tag, ConstFlat values, Draw draw, const BlockKinds& kinds);
  absl::Status Read(Wire& wire, Flat values) const;
  // With room for any message of so many values.
  std::unique_ptr<Wire> Take(size_t values);
  void GiveBack(std::unique_ptr<Wire> wire);
  // Sends `wire` and takes it back in the end.
  void SendWire(Rank to, Tag tag, std::unique_ptr<Wire> wire, Done done);

  PeerGroup& group_;
  const WireFormat format_;
  const bool widens_;
  Mutex mu_;
  std::map<Rank, ExtraBytes> extra_ ABSL_GUARDED_BY(mu_);
  std::multimap<size_t, std::unique_ptr<Wire>> free_ ABSL_GUARDED_BY(mu_);  // by capacity
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_WIRE_FLOAT_LINK_H_
