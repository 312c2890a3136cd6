// SPDX-License-Identifier: Apache-2.0
#include "worker/wire/float_link.h"

#include <bit>
#include <utility>

#include "core/rng.h"
#include "worker/transport/short_messages.h"
#include "worker/wire/prepared_buffer.h"

namespace gg {

FloatLink::FloatLink(PeerGroup& group, WireFormat format)
    : group_(group), format_(format), widens_(!exact() && format.encoding != Encoding::kTopk) {}

Tag FloatLink::OnWire(Tag tag) const {
  if (widens_) tag.block |= kMayBeShort;
  return tag;
}

std::unique_ptr<FloatLink::Wire> FloatLink::Encoded(Tag tag, ConstFlat values, Draw draw,
                                                    const BlockKinds& kinds) {
  std::unique_ptr<Wire> wire = Take(values.size());
  const Bytes bytes = wire->bytes;
  if (widens_) {
    wire->used = EncodeWidened(format_, values, kinds, DitherOf(tag, draw), bytes);
    wire->extra = wire->used - WireBytes(values.size());
  } else {
    Encode(format_, values, DitherOf(tag, draw), bytes);
    wire->used = bytes.size();
  }
  return wire;
}

absl::Status FloatLink::Read(Wire& wire, Flat values) const {
  if (!widens_) return Decode(format_, wire.bytes, values);
  wire.extra = DecodeWidened(format_, wire.bytes, values) - WireBytes(values.size());
  return absl::OkStatus();
}

std::map<Rank, FloatLink::ExtraBytes> FloatLink::TakeExtraBytes() {
  MutexLock lock(&mu_);
  return std::exchange(extra_, {});
}

std::shared_ptr<FloatLink> FloatLink::Create(PeerGroup& group, WireFormat format) {
  return std::shared_ptr<FloatLink>(new FloatLink(group, format));
}

absl::StatusOr<std::unique_ptr<Buffer>> FloatLink::Allocate(Device& device, size_t values) {
  const size_t bytes = values * sizeof(float);
  // Otherwise it is never lent: messages have memory of their own.
  return exact() ? AllocatePrepared(device, group_, bytes) : device.AllocateShared(bytes);
}

absl::StatusOr<std::unique_ptr<MessageBuffer>> FloatLink::AllocateMessage(Device& device,
                                                                          size_t values) {
  // The host encodes and decodes all others.
  return exact() ? MessageBuffer::Allocate(device, group_, values)
                 : MessageBuffer::AllocateUnlent(device, values);
}

void FloatLink::Send(Rank to, Tag tag, ConstFlat values, Done done, const BlockKinds& kinds) {
  if (exact()) {
    return group_.Send(
        to, tag,
        ConstBytes(reinterpret_cast<const uint8_t*>(values.data()), values.size() * sizeof(float)),
        std::move(done));
  }
  SendWire(to, tag, Encoded(tag, values, Draw::kOwn, kinds), std::move(done));
}

void FloatLink::SendRounded(Rank to, Tag tag, Flat values, Draw draw, Done done,
                            const BlockKinds& kinds) {
  SendKept(to, tag, values, RoundAndKeep(tag, values, draw, kinds), std::move(done));
}

void FloatLink::Round(Tag tag, Flat values, Draw draw, const BlockKinds& kinds) {
  if (!exact()) GiveBack(RoundAndKeep(tag, values, draw, kinds));
}

std::unique_ptr<FloatLink::Wire> FloatLink::RoundAndKeep(Tag tag, Flat values, Draw draw,
                                                         const BlockKinds& kinds) {
  if (exact()) return nullptr;
  std::unique_ptr<Wire> wire = Encoded(tag, values, draw, kinds);
  Read(*wire, values).IgnoreError();  // our own bytes
  return wire;
}

void FloatLink::SendKept(Rank to, Tag tag, ConstFlat values, std::unique_ptr<Wire> kept,
                         Done done) {
  if (kept == nullptr) return Send(to, tag, values, std::move(done));
  SendWire(to, tag, std::move(kept), std::move(done));
}

void FloatLink::Recv(Rank from, Tag tag, Flat values, Done done) {
  if (exact()) {
    return group_.Recv(
        from, tag, Bytes(reinterpret_cast<uint8_t*>(values.data()), values.size() * sizeof(float)),
        std::move(done));
  }
  std::unique_ptr<Wire> wire = Take(values.size());
  const Bytes into = wire->bytes;
  group_.Recv(from, OnWire(tag), into,
              [self = shared_from_this(), wire = std::move(wire), values, from,
               done = std::move(done)](absl::Status status) mutable {
                if (status.ok()) status = self->Read(*wire, values);
                if (status.ok() && self->widens_) {
                  MutexLock lock(&self->mu_);
                  self->extra_[from].received += wire->extra;
                }
                self->GiveBack(std::move(wire));
                done(std::move(status));
              });
}

void FloatLink::SendWire(Rank to, Tag tag, std::unique_ptr<Wire> wire, Done done) {
  const ConstBytes bytes(wire->bytes.data(), wire->used);
  if (widens_) {
    MutexLock lock(&mu_);
    extra_[to].sent += wire->extra;
  }
  group_.Send(to, OnWire(tag), bytes,
              [self = shared_from_this(), wire = std::move(wire),
               done = std::move(done)](absl::Status status) mutable {
                self->GiveBack(std::move(wire));
                done(std::move(status));
              });
}

Dither FloatLink::DitherOf(Tag tag, Draw draw) const {
  if (format_.encoding != Encoding::kInt8) return {};
  const uint64_t sender = draw == Draw::kOwn ? static_cast<uint64_t>(group_.self()) + 1 : 0;
  Rng of_step(format_.seed, "wire", tag.step);
  const uint64_t channel = static_cast<uint16_t>(tag.channel);
  of_step.SetPosition((sender << 48 | channel << 34) + uint64_t{tag.block} * 2);
  return {.first = of_step.NextU32(), .second = of_step.NextU32()};
}

std::unique_ptr<FloatLink::Wire> FloatLink::Take(size_t values) {
  const size_t bytes = widens_ ? MaxWidenedBytes(values) : WireBytes(values);
  // Fragments differ by a block, and are to share their buffers.
  const size_t grain = std::bit_ceil(bytes / 64 + 1), capacity = (bytes / grain + 1) * grain;
  {
    MutexLock lock(&mu_);
    const auto it = free_.find(capacity);
    if (it != free_.end()) {
      std::unique_ptr<Wire> wire = std::move(it->second);
      free_.erase(it);
      wire->bytes = {wire->memory.get(), bytes};
      return wire;
    }
  }
  auto wire = std::make_unique<Wire>();
  wire->memory = std::make_unique_for_overwrite<uint8_t[]>(capacity);
  wire->capacity = capacity;
  wire->bytes = {wire->memory.get(), bytes};
  wire->prepared = group_.Prepare({wire->memory.get(), capacity});
  return wire;
}

void FloatLink::GiveBack(std::unique_ptr<Wire> wire) {
  MutexLock lock(&mu_);
  const size_t bytes = wire->capacity;
  free_.emplace(bytes, std::move(wire));
}

}  // namespace gg
