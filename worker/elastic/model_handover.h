// SPDX-License-Identifier: Apache-2.0
//
// How a worker that joins a running job gets the model: weights, optimizer state and buffers of one member, as that member begins the
// view, from a copy. The member trains on meanwhile; the transport's threads do the rest.
//
// Messages: the replica's parts one behind the other (ReplicaParts), cut into pieces. All are sent once unasked. The newcomer keeps
// those that come, asks again for each that is damaged or missing, and says when it needs no more. What it sends is empty, the tag
// says all, so that damage to it does no harm.
// Thread-safety: as said at each.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_MODEL_HANDOVER_H_
#define GOSSIPGRAD_WORKER_ELASTIC_MODEL_HANDOVER_H_

#include <memory>
#include <set>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/ids.h"
#include "core/sync.h"
#include "kernels/device.h"
#include "worker/arena/param_arena.h"
#include "worker/transport/transport.h"

namespace gg {

// How often one piece is sent at most.
inline constexpr int kHandoverAttempts = 4;

// The member's end, for the training thread. Answers as long as it lives.
class ModelOffer {
 public:
  // `group` must outlive the offer.
  explicit ModelOffer(PeerGroup& group);
  ModelOffer(const ModelOffer&) = delete;
  ModelOffer& operator=(const ModelOffer&) = delete;
  ~ModelOffer();

  // Once. Copies the replica and returns; the copy is freed when all of `to` have it, or are gone. The group must end its operations
  // before the device is destroyed. Errors are the device's.
  absl::Status Begin(Device& device, Stream& stream, ParamArena& arena,
                     const std::vector<Rank>& to);

 private:
  struct Link;      // the group, for callbacks that may outlive the offer
  struct Delivery;  // to one newcomer

  PeerGroup& group_;
  const std::shared_ptr<Link> link_;
};

class ModelFetch {
 public:
  // All must outlive the fetch, and the device the group's operations.
  ModelFetch(Device& device, Stream& stream, ParamArena& arena, PeerGroup& group, Clock& clock)
      : device_(device), stream_(stream), arena_(arena), group_(group), clock_(clock) {}

  // Once: what `from` offers takes the place of what the arena holds. Fails when nothing comes for as long as `patience`. On failure
  // the arena is as it was. kUnavailable and kDeadlineExceeded name the member, the first also when the attempts are used up;
  // kDataLoss: it has another model, or one that is not finite; or the status of Abort.
  absl::Status Run(Rank from, absl::Duration patience);
  // From any thread; the first reason counts.
  void Abort(absl::Status why);

 private:
  // Shared with the callbacks, so that the memory outlives a fetch that failed.
  struct State {
    Monitor monitor;
    std::unique_ptr<Buffer> values;
    std::set<size_t> missing ABSL_GUARDED_BY(monitor.mu);  // pieces
    size_t pending ABSL_GUARDED_BY(monitor.mu) = 0;        // Recvs
    absl::Status failed ABSL_GUARDED_BY(monitor.mu);
  };

  // All pieces, into State::values.
  absl::Status Receive(Rank from, absl::Duration patience);
  void Expect(Rank from, int attempt, size_t piece);
  // Until no Recv is pending, or none has ended for `patience`: how many are.
  absl::StatusOr<size_t> AwaitPieces(absl::Duration patience);
  std::set<size_t> Missing() const;

  Device& device_;
  Stream& stream_;
  ParamArena& arena_;
  PeerGroup& group_;
  Clock& clock_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_MODEL_HANDOVER_H_
