// SPDX-License-Identifier: Apache-2.0
//
// One CollectiveOp::kMean after another, in fp32, for a caller that waits: keeps the memory between
// them, and an Abort for those to come.
//
// Thread-safety: thread-compatible, except Abort and aborted.
#ifndef GOSSIPGRAD_WORKER_COLLECTIVE_BLOCKING_MEAN_H_
#define GOSSIPGRAD_WORKER_COLLECTIVE_BLOCKING_MEAN_H_

#include <memory>

#include "worker/collective/run.h"

namespace gg {

class BlockingMean {
 public:
  struct Outcome {
    absl::Status status;  // as CollectiveRun::Await
    Rank missing = -1;    // whom a failure points at
    CollectiveTraffic traffic = {};
  };

  // The vector of the next Run: `count` zeros that the host and `device` reach. Valid until the
  // next Prepare, Release or failed Run. Both arguments must outlive the group's operations.
  absl::StatusOr<Flat> Prepare(Device& device, PeerGroup& group, size_t count);
  // Once after each Prepare: replaces the vector by its mean over the group. `number`: as
  // CollectiveRun::Make; all collectives below it expire. Runs with one number differ in `piece`,
  // which is below kPiecesPerPhase.
  Outcome Run(Clock& clock, uint64_t number, absl::Time deadline,
              WaitWhile wait = WaitWhile::kAnyTransfer, uint32_t piece = 0);
  void Release() { memory_ = {}; }

  // The first reason counts.
  void Abort(const absl::Status& why);
  absl::Status aborted();

 private:
  Device* device_ = nullptr;
  PeerGroup* group_ = nullptr;
  std::shared_ptr<const CollectiveProgram> program_;
  // Kept, because fresh pages are slow, and freeing pinned ones waits for the whole GPU.
  CollectiveMemory memory_;
  Mutex mu_;
  absl::Status aborted_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<CollectiveRun> running_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_COLLECTIVE_BLOCKING_MEAN_H_
