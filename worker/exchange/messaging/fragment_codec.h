// SPDX-License-Identifier: Apache-2.0
//
// How gossip writes a part of a replica into a message, and mixes a partner's message into it. The
// codec belongs to whoever holds the values: the worker (host_codec.h), or a script.
// Errors are those of the device or the script.
// Thread-safety: for the job thread, except where MessageSlots says otherwise.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENT_CODEC_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENT_CODEC_H_

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/arena/lazy_device.h"
#include "worker/exchange/messaging/fragments.h"
#include "worker/wire/encoding.h"
#include "worker/wire/widening.h"

namespace gg {

enum class Content { kGradients, kWeights, kWeightsAndMomentum };

// What one message carries.
struct Parcel {
  Fragment fragment;
  Content content = Content::kWeights;

  bool has_weights() const { return content != Content::kGradients; }
};

// The memory of messages that a codec encodes itself. They are opaque but for their header, and
// travel as fp32 does. AllocateShared makes a slot for one, and RunOnHost waits for the slots that
// are being filled. A message that a codec reads is free when its method returns.
class MessageSlots : public LazyDevice {
 public:
  using LazyDevice::LazyDevice;

  static constexpr size_t kHeaderFloats = 16;
  static double NormIn(ConstFlat message) { return message[0]; }
  // Where messages may be shorter than their slots, the third word has their length in floats.
  static size_t FloatsIn(ConstFlat slot) {
    return std::clamp<size_t>(std::bit_cast<uint32_t>(slot[2]), kHeaderFloats, slot.size());
  }
  static void WriteHeader(double norm, size_t floats, Flat message) {
    message[0] = static_cast<float>(norm);
    message[2] = std::bit_cast<float>(static_cast<uint32_t>(floats));
  }

  absl::Status RunOnHost(Stream& /*stream*/, absl::AnyInvocable<void()> function) override {
    function();
    return absl::OkStatus();
  }
  // Lets the codec take a message before it is needed. Does not block. Like AllocateShared, it may
  // be called from any thread.
  virtual void OnArrived(ConstFlat /*message*/) {}
};

// `parcel` is an index into the parcels that the codec was made for, and w stands for its values.
class MessageCodec {
 public:
  virtual ~MessageCodec() = default;

  // The size of the parcel's message.
  virtual size_t Floats(size_t parcel) const = 0;
  // Null if messages are plain floats, which the link encodes in format().
  virtual std::shared_ptr<MessageSlots> slots() { return nullptr; }
  virtual WireFormat format() const { return {}; }
  // What the link must know of the parcel's floats to encode them.
  virtual BlockKinds Kinds(size_t /*parcel*/) { return {}; }

  // message = w. Workers with equal `draw` round equal values alike.
  virtual absl::Status Encode(size_t parcel, uint64_t draw, Flat message) = 0;
  // w += share (theirs - ours), where `ours` is the parcel's last encoded message as it decodes.
  // An empty `ours` stands for w itself, which must not have changed since.
  virtual absl::Status Mix(size_t parcel, ConstFlat theirs, ConstFlat ours, float share) = 0;

  // Brings Norm up to date, where encoding does not.
  virtual absl::Status MeasureNorm(size_t /*parcel*/) { return absl::OkStatus(); }
  // A recent norm of w, for the guard. It is 0 if it is not known, or if the parcel has no
  // weights, since gradients and momentum may differ by any factor.
  virtual double Norm(size_t parcel) = 0;
  // The squared distance between the weights of two replicas in this parcel, with `ours` as in
  // Mix; negative if it is not known. A pass over the messages is made only if it `is_due`.
  virtual absl::StatusOr<double> SquaredDistance(size_t parcel, ConstFlat theirs, ConstFlat ours,
                                                 bool is_due) = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENT_CODEC_H_
