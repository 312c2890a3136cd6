// SPDX-License-Identifier: Apache-2.0
//
// Whether all members have come to a checkpoint, asked while each can still train on: who has left its section needs all of them, or a
// coordinator, to begin another (worker/checkpoint/README.md#checkpoints). One for each section.
// Thread-safety: for the job thread; Abort from any.
#ifndef GOSSIPGRAD_WORKER_JOB_ROLL_CALL_H_
#define GOSSIPGRAD_WORKER_JOB_ROLL_CALL_H_

#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "worker/elastic/dissemination.h"
#include "worker/job/job_orders.h"
#include "worker/job/job_view.h"

namespace gg {

// At a checkpoint the slowest is waited for. Who is gone, or hangs, is none of the members soon.
inline constexpr absl::Duration kCheckpointPatience = absl::Hours(1);

class RollCall {
 public:
  // Borrows all; `here` has several members. `lag`: how long a step waits for its partner.
  RollCall(JobView& here, const JobOrders& orders, Clock& clock, absl::Duration lag);

  // At each checkpoint that is due, until it says true or fails. False: somebody was missing, now or at an earlier one; a new view
  // has been asked for, in which there are checkpoints again. Errors: the status of Abort.
  absl::StatusOr<bool> AllHaveCome();
  void Abort(absl::Status why) { among_all_.Abort(std::move(why)); }

 private:
  absl::Status Call();
  absl::Time GiveUpAt() const;

  JobView& here_;
  const JobOrders& orders_;
  Clock& clock_;
  const absl::Duration lag_;
  Dissemination among_all_;
  absl::Time begun_;
  bool missed_ = false;  // this section has no checkpoints
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_ROLL_CALL_H_
