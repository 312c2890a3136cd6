// SPDX-License-Identifier: Apache-2.0
//
// How a worker that joins a running job gets the model: weights, optimizer state and buffers of one member, as that member begins the
// view, from a copy. The member trains on meanwhile; the transport's threads do the rest.
//
// Messages: the replica's parts one behind the other (ReplicaParts), cut into pieces. With extra
// state, a piece with its size comes before them, and its own pieces after them. All are sent once
// unasked; after a size, only when the joining worker has made room for them.
// The joining worker asks again for each that is corrupt or missing, and says when it needs
// no more. Its messages are empty and the tag says all, so corruption does them no harm.
// Thread-safety: as said at each.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_MODEL_HANDOVER_H_
#define GOSSIPGRAD_WORKER_ELASTIC_MODEL_HANDOVER_H_

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/ids.h"
#include "core/sync.h"
#include "kernels/device.h"
#include "worker/arena/spill_file.h"
#include "worker/transport/transport.h"

namespace gg {

// How often one piece is sent at most.
inline constexpr int kHandoverAttempts = 4;
// A joining worker refuses more extra state than this.
inline constexpr uint64_t kMaxExtraStateBytes = uint64_t{2} << 40;

// What is handed over. Shared with the transport's callbacks, so that it outlives a failure.
struct HandoverPayload {
  // Appends the pieces of one of the three below.
  void Cut(void* data, size_t bytes);
  // The transport is done with it.
  void Evict(size_t piece) const {
    if (extra != nullptr) extra->Evict(pieces[piece]);
  }

  uint64_t extra_bytes = 0;
  std::unique_ptr<Buffer> values;
  std::shared_ptr<SpillFile> extra;  // may be null
  std::vector<Bytes> pieces;         // by Tag::block
};

// The member's end, for the training thread. Answers as long as it lives.
class ModelOffer {
 public:
  // `group` must outlive the offer.
  explicit ModelOffer(PeerGroup& group);
  ModelOffer(const ModelOffer&) = delete;
  ModelOffer& operator=(const ModelOffer&) = delete;
  ~ModelOffer();

  // Once. Copies `parts`, which may be none, and returns; the copy is freed when all of `to` have it, or are gone. The group must end its operations
  // before the device is destroyed. Errors are the device's.
  absl::Status Begin(Device& device, Stream& stream, const std::vector<Flat>& parts,
                     const std::vector<Rank>& to, std::shared_ptr<SpillFile> extra = nullptr);

 private:
  struct Link;      // the group, for callbacks that may outlive the offer
  struct Delivery;  // to one newcomer

  PeerGroup& group_;
  const std::shared_ptr<Link> link_;
};

class ModelFetch {
 public:
  // All must outlive the fetch, and the device the group's operations.
  ModelFetch(Device& device, Stream& stream, PeerGroup& group, Clock& clock,
             std::vector<std::string> spill_directories = {})
      : device_(device),
        stream_(stream),
        group_(group),
        clock_(clock),
        spill_directories_(std::move(spill_directories)) {}

  // Once: what `from` offers replaces `parts`, and `*extra`, which must be null exactly if it offers
  // none. Fails when nothing comes for as long as `patience`. A failure changes neither.
  // kUnavailable and kDeadlineExceeded name the member, the first also when the attempts are used
  // up; kDataLoss: it has another model, or one that is not finite; kResourceExhausted: above
  // kMaxExtraStateBytes; or the status of Abort.
  absl::Status Run(Rank from, absl::Duration patience, const std::vector<Flat>& parts,
                   std::shared_ptr<SpillFile>* extra = nullptr);
  // Before Run. The source is fetching the model itself, so until its first piece comes, transfers
  // between other members count as progress.
  void AwaitRelay() { awaits_relay_ = true; }
  // From any thread; the first reason counts.
  void Abort(absl::Status why);

 private:
  // Shared with the callbacks, so that the memory outlives a fetch that failed.
  struct State {
    Monitor monitor;
    HandoverPayload payload;
    std::set<size_t> missing ABSL_GUARDED_BY(monitor.mu);  // pieces
    size_t pending ABSL_GUARDED_BY(monitor.mu) = 0;        // Recvs
    absl::Status failed ABSL_GUARDED_BY(monitor.mu);
  };

  absl::Status ReceiveAll(Rank from, absl::Duration patience, size_t floats, bool extra);
  // The payload's pieces from `first` on.
  absl::Status Receive(Rank from, absl::Duration patience, size_t first);
  void Expect(Rank from, int attempt, size_t piece);
  // Until no Recv is pending, or none has ended for `patience`: how many are.
  absl::StatusOr<size_t> AwaitPieces(absl::Duration patience);
  std::set<size_t> Missing() const;

  Device& device_;
  Stream& stream_;
  PeerGroup& group_;
  Clock& clock_;
  const std::vector<std::string> spill_directories_;
  bool awaits_relay_ = false;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_MODEL_HANDOVER_H_
