// SPDX-License-Identifier: Apache-2.0
//
// A worker's side of sign-mean: its anchor, drift and last message, kept where the weights are.
// It outlives the views of a job, so that a new one finds the anchors equal and sends no model.
// Calls have finished when they return. Errors are those of the device or the script.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_REPLICA_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_REPLICA_H_

#include <memory>
#include <utility>

#include "absl/status/statusor.h"
#include "worker/exchange/signs/layout.h"
#include "worker/exchange/signs/rule.h"

namespace gg {

class SignReplica {
 public:
  enum class Anchor {
    kCurrent,
    kUnset,   // it is yet to be taken from the weights, which may have been edited
    kBehind,  // it lacks answers that were dropped, and so do the weights
  };

  virtual ~SignReplica() = default;

  const std::shared_ptr<const SignLayout>& layout() const { return layout_; }
  virtual SignSlot own() = 0;     // Step writes it
  virtual SignSlot answer() = 0;  // Step reads it

  // kUnavailable: the state was lost, and the members must compare their anchors.
  virtual absl::Status Step(Stream& stream, const SignStep& step) = 0;
  // Forgets all but the anchor. In `anchored`, the anchor becomes the weights.
  virtual absl::Status Reset(Stream& stream, const std::vector<BlockRange>& anchored) = 0;
  // The weights become the anchor.
  virtual absl::Status Adopt(Stream& stream) = 0;
  // Describes the anchor in answer(): a block's `scale` is its squared norm, and its positive plane
  // begins with two 32-bit words: the sum of its values' bits, and their hash.
  virtual absl::Status Digest() = 0;

  Anchor anchor = Anchor::kUnset;

 protected:
  explicit SignReplica(SignLayout layout)
      : layout_(std::make_shared<const SignLayout>(std::move(layout))) {}

 private:
  const std::shared_ptr<const SignLayout> layout_;
};

// What a step takes for each parameter beyond int8 gossip, on one core of the host.
inline constexpr double kHostSignSeconds = 3e-9;

// Whether the host has memory to spare for a worker's messages and its remainder as an owner, and
// for `more` bytes a parameter. It reads files.
bool HostHasRoomForSigns(const ParamArena& arena, int workers, double more);

// Computes on the host, on a copy of the weights if `device` has memory of its own. Both arguments
// must outlive the result. kResourceExhausted: there is no memory for the state.
absl::StatusOr<std::unique_ptr<SignReplica>> MakeHostSignReplica(Device& device, ParamArena& arena);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_SIGNS_REPLICA_H_
