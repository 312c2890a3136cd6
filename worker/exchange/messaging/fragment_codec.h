// SPDX-License-Identifier: Apache-2.0
//
// Gossip of weights that the worker does not hold: their owner encodes a fragment, and adds what
// comes back. A message is opaque but for its header, and travels as fp32 does.
//
// As a device, it allocates the slots that messages lie in (AllocateShared), and RunOnHost waits for
// those that are being filled. A message that a method reads is free when the method returns.
// Thread-safety: for the job thread, except OnArrived and AllocateShared.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENT_CODEC_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENT_CODEC_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "worker/arena/lazy_device.h"
#include "worker/exchange/messaging/fragments.h"

namespace gg {

class FragmentCodec : public LazyDevice {
 public:
  using LazyDevice::LazyDevice;

  static constexpr size_t kHeaderFloats = 16;
  static double NormIn(ConstFlat message) { return message[0]; }
  // Between the two sides of a fragment that the sender has mixed lately; negative: not measured.
  static double SquaredDistanceIn(ConstFlat message) { return message[1]; }

  // Once, first. Returns the floats of each fragment's message.
  virtual absl::StatusOr<std::vector<size_t>> Plan(const std::vector<Fragment>& fragments,
                                                   absl::string_view encoding) = 0;

  // Below, w is the fragment. Workers with equal `draw` round equal values alike.
  virtual absl::Status Encode(size_t fragment, uint64_t draw, Flat message) = 0;  // message = w
  // Of the fragment when it was last encoded; 0: not known.
  virtual double Norm(size_t fragment) = 0;
  // Lets the owner take a message before it is needed. Does not block.
  virtual void OnArrived(ConstFlat message) = 0;

  // w += (theirs - the last message that was encoded) / 2
  virtual absl::Status Mix(size_t fragment, ConstFlat theirs) = 0;
  // difference = share (theirs - w), as it decodes; w += difference. Filled as by Encode.
  virtual absl::Status Pull(size_t fragment, ConstFlat theirs, float share, Flat difference) = 0;
  virtual absl::Status Subtract(size_t fragment, ConstFlat difference) = 0;  // w -= difference
  virtual absl::Status Replace(size_t fragment, ConstFlat theirs) = 0;       // w = theirs
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_FRAGMENT_CODEC_H_
