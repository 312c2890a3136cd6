// SPDX-License-Identifier: Apache-2.0
//
// What fresh gossip asks of whoever holds a replica's values: the worker (host_replica.cc), or a
// script. The methods do what the functions of messages.h do, on the values of one bucket, and have
// finished with their messages when they return.
// Errors are those of the device or the script. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_FRESH_REPLICA_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_FRESH_REPLICA_H_

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/exchange/fresh/layout.h"
#include "worker/exchange/fresh/messages.h"
#include "worker/exchange/messaging/fragment_codec.h"

namespace gg::fresh {

class Replica {
 public:
  virtual ~Replica() = default;

  virtual bool has_first_moments() const = 0;
  virtual bool has_second_moments() const = 0;
  // Once, before the calls below. Returns the memory in which their messages must lie.
  virtual absl::StatusOr<std::shared_ptr<MessageSlots>> Attach(std::vector<Layout> buckets) = 0;

  virtual absl::Status WriteWeights(int bucket, Flat message) = 0;
  virtual absl::Status WriteMoments(int bucket, Flat message) = 0;
  // `is_first`: no partner's weights have been mixed in since WriteWeights.
  virtual absl::Status WriteUpdate(int bucket, ConstFlat sent, bool is_first, Flat message) = 0;
  virtual absl::Status MixMoments(int bucket, absl::Span<const Pair> moments) = 0;
  virtual absl::Status MixWeights(int bucket, Pair sent, Pair updates) = 0;
};

// The vectors of a replica, which are laid out as its arena. A moment that it lacks is empty.
struct Vectors {
  Flat weights;
  Flat first;
  Flat second;
};

// Computes on the host, to which it copies each bucket if `device` has memory of its own. The
// arguments must outlive the use of the result.
std::shared_ptr<Replica> MakeHostReplica(Device& device, Stream& stream, Vectors vectors);

}  // namespace gg::fresh

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_FRESH_REPLICA_H_
