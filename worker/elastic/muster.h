// SPDX-License-Identifier: Apache-2.0
//
// The first thing that the members of a new view do: each learns where all of them stand (standing.h). They go round twice
// (dissemination.h): first for which epochs it is about, which says how long the messages of the second time are.
// Thread-safety: Run once, by one thread; Abort from any.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_MUSTER_H_
#define GOSSIPGRAD_WORKER_ELASTIC_MUSTER_H_

#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "worker/elastic/dissemination.h"
#include "worker/elastic/standing.h"
#include "worker/transport/transport.h"

namespace gg {

class Muster {
 public:
  // `samples`: of the training set. `group` and `clock` must outlive the muster and the group's operations. A view of one needs no
  // muster: its standing is the member's own.
  Muster(PeerGroup& group, Clock& clock, int64_t samples)
      : group_(group), samples_(samples), among_all_(group, clock, "muster") {}

  // `own` as Trainer::TakeState or Standing::OfNewcomer gives it. kDeadlineExceeded and kUnavailable name the worker that is
  // missing; kFailedPrecondition: it trains on other data; kDataLoss: it sent nonsense; or the status of Abort.
  absl::StatusOr<Standing> Run(Standing own, absl::Time deadline);

  // The epoch that the view begins with, or Standing::kNoEpoch while Run has not learnt it. The
  // caller lowers its own standing to it whatever Run returned: the others may have begun the view
  // and count on this member for a part of every epoch from there.
  uint64_t first_epoch() const { return first_epoch_; }

  // Ends Run with `why` (not OK), also one that has not begun. The first reason counts.
  void Abort(absl::Status why) { among_all_.Abort(std::move(why)); }

 private:
  PeerGroup& group_;
  const int64_t samples_;
  Dissemination among_all_;
  uint64_t first_epoch_ = Standing::kNoEpoch;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_MUSTER_H_
