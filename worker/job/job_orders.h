// SPDX-License-Identifier: Apache-2.0
//
// What the coordinator orders, as notes for the thread that does the jobs of this worker, one after the other: assigned -> begun ->
// in one view after the other -> over. Orders about another job, or an older view, change nothing.
// Thread-safety: thread-safe; nothing but the waits blocks.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_ORDERS_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_ORDERS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {

// What ends the thing that the job thread is at. Both only leave notes: they are called under the mutex that keeps their target
// alive. Empty while that thread looks at the orders by itself.
struct JobInterrupt {
  std::function<void(absl::Status)> stop = nullptr;  // the job is over for this worker
  std::function<void()> leave = nullptr;             // its members have changed
  // The job is over here, and keeps what it has reached: it may go on elsewhere. Empty: `stop`.
  std::function<void()> suspend = nullptr;
  // As `leave`, for a thread that can leave together with the members that stay. Empty: `leave`.
  std::function<void(const gossipgrad::v1::NewView&)> leave_for = nullptr;
};

class JobOrders {
 public:
  explicit JobOrders(Clock& clock) : clock_(clock) {}

  // Of the coordinator. A job that still runs when another is assigned is stopped first.
  void Assign(const gossipgrad::v1::Assign& assign);
  void Begin(const gossipgrad::v1::Begin& begin);
  void NewView(const gossipgrad::v1::NewView& order);
  void Stop(const gossipgrad::v1::Stop& stop);
  void WriteModel(const gossipgrad::v1::WriteModel& order);
  void CheckpointTaken(const gossipgrad::v1::CheckpointTaken& taken);
  // Whether there is a coordinator that could order anything; `lease`: for how long it lets a worker be silent.
  void Registered(absl::Duration lease);
  void Disconnected();

  // Of this worker. The job, if it is at hand, ends with `why`, which nobody knows yet.
  void Fail(const std::string& job_id, absl::Status why);
  // Stops what runs and takes nothing more. False when the job thread has not asked for its next job by `deadline`.
  bool Shutdown(const std::string& reason, absl::Time deadline);
  // Before Shutdown: lets the job train on until the coordinator stops it, it ends or `deadline`
  // passes. `announce` gets the job's id, once per control stream. Only a worker that trains alone
  // waits for an absent coordinator. Without an answer, keeps_state() is true afterwards.
  void HandOver(absl::Time deadline, const std::function<void(const std::string&)>& announce);
  // Whether the job at hand writes a checkpoint, or saves its model, at Shutdown.
  bool keeps_state() const;
  // For how long there has been no job; zero while there is one.
  absl::Duration IdleTime() const;

  // The rest is for the job thread.

  // The next job, which is then the one at hand; nothing: it was shut down.
  std::optional<gossipgrad::v1::Assign> WaitForJob();
  void JobIsOver();

  absl::Status stop() const;         // not OK: the job at hand is to end, for this reason
  bool failed_here() const;          // the reason was given to Fail()
  bool ending() const;               // Shutdown was called
  bool suspended() const;            // the job at hand ends here, and keeps what it has reached
  bool leaves_in_order() const;      // it ends here, and the other members may continue
  uint64_t last_checkpoint() const;  // the highest number in a CheckpointTaken; 0 = none
  void KeepState();                  // keeps_state() from now on
  void AllowHandover(bool allowed);  // HandOver does nothing otherwise
  void SetInterrupt(JobInterrupt interrupt);
  // Returns stop() once a job that is to save has had a minute to finish its step.
  absl::Status MayFinishStep() const;

  // The coordinator holds the deadline of a start, since only it sees every member's download
  // advance. So these two give kDeadlineExceeded only once it has been away for `timeout`.
  // Returns an error if this worker is to stop waiting for members that are still preparing.
  absl::Status MayWaitForMembers(absl::Duration timeout) const;
  // Waits until all members are prepared, or have changed already, or the job is to stop.
  absl::Status WaitForBegin(absl::Duration timeout);
  // The newest view that has not been taken yet. Waits for `patience`, but while the coordinator is away, or has just come back and
  // waits for the others, it cannot know who is left: for longer then. Errors as above.
  // `ask`, where there is one, runs when a coordinator that is there has said nothing in that time; it gets as long once more.
  absl::StatusOr<gossipgrad::v1::NewView> WaitForView(absl::Duration patience,
                                                      const std::function<void()>& ask = nullptr);
  // Within how long the coordinator names those who are left, after a worker was lost.
  absl::Duration LossPatience() const;
  // Whether there has been no coordinator for as long as it lets a worker be silent.
  bool Away() const;
  // Since when there is no coordinator; nothing while there is one.
  std::optional<absl::Time> away_since() const;
  // Until something has been ordered, or a coordinator is there; `patience` at most.
  void WaitForNews(absl::Duration patience);
  // Until the job is over, for which the coordinator may need the trained model of this worker: whether it does.
  bool WaitToWriteModel();
  // Until nobody needs this worker's links any more, as far as the coordinator says so.
  void WaitForRelease(absl::Duration patience);
  // Until there is a coordinator, which has then been told what was to be said, or Shutdown was called.
  void WaitForCoordinator();

 private:
  struct Job {
    std::string id;
    uint64_t view = 0;  // the newest that was ordered
    int members = 0;    // of that view
    bool begun = false;
    bool writes_model = false;                         // having finished
    bool released = false;                             // nobody needs this worker's links any more
    std::optional<gossipgrad::v1::NewView> next_view;  // ordered, not taken yet
    absl::Status stop;
    absl::Time stopped_at = absl::InfiniteFuture();  // by the coordinator
    uint64_t last_checkpoint = 0;
    bool failed_here = false;
    bool keeps_state = false;
    bool suspended = false;
    bool hands_over = false;
    bool others_continue = false;  // as Stop has said
    bool departing = false;        // HandOver was called
    JobInterrupt interrupt;
  };
  void LeaveViewLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void SuspendLocked(absl::Status why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void StopLocked(absl::Status why) ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  void NotifyLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  absl::Status MayWaitForStartLocked(absl::Duration timeout) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);
  // By when a coordinator that could have said something by `due` says it.
  absl::Time VerdictBy(absl::Time begun, absl::Duration patience) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(monitor_.mu);

  Clock& clock_;
  mutable Monitor monitor_;
  uint64_t changes_ ABSL_GUARDED_BY(monitor_.mu) = 0;
  std::optional<gossipgrad::v1::Assign> next_ ABSL_GUARDED_BY(monitor_.mu);
  std::optional<Job> job_ ABSL_GUARDED_BY(monitor_.mu);
  bool shutdown_ ABSL_GUARDED_BY(monitor_.mu) = false;
  bool ended_ ABSL_GUARDED_BY(monitor_.mu) = false;
  absl::Duration lease_ ABSL_GUARDED_BY(monitor_.mu) = absl::Seconds(10);
  bool there_ ABSL_GUARDED_BY(monitor_.mu) = true;
  absl::Time there_since_ ABSL_GUARDED_BY(monitor_.mu) = absl::InfinitePast();
  absl::Time away_since_ ABSL_GUARDED_BY(monitor_.mu) = absl::InfinitePast();
  absl::Time idle_since_ ABSL_GUARDED_BY(monitor_.mu) = clock_.Now();
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_ORDERS_H_
