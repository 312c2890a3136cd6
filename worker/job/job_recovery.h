// SPDX-License-Identifier: Apache-2.0
//
// When a worker stores its replica and what it resumes from: the job's checkpoints, or the model that
// it saved for a rolling restart (docs/protocols.md#checkpoints).
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_RECOVERY_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_RECOVERY_H_

#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "worker/job/job_checkpoints.h"
#include "worker/job/job_membership.h"
#include "worker/job/saved_model.h"

namespace gg {

class JobRecovery {
 public:
  // Borrows all. `on_thread_start`: as in WorkloadRequest.
  JobRecovery(const JobParts& parts, const gossipgrad::v1::Assign& assign, const JobSpec& spec,
              Workload& workload, JobMembership& membership, std::function<void()> on_thread_start);

  JobCheckpoints& checkpoints() { return checkpoints_; }
  bool trained() const { return trained_; }

  // The replica is about to be trained in the present view.
  void OnTraining(const TrainingPlan& plan, bool no_wait);

  // These put a stored replica into the workload. No value: it continues with what it has.
  using Resumed = absl::StatusOr<std::optional<TrainingState>>;
  Resumed ResumeSavedModel(const TrainingPlan& plan);
  // All members call it, and agree on the checkpoint.
  Resumed ResumeCheckpoint(const TrainingPlan& plan);

  // After the rendezvous for a checkpoint, which found `all`.
  void SaveAtRendezvous(TrainingState state, const Standing& all);
  // Where the members do not rendezvous for it.
  void SaveInPassing(const TrainingState& state);
  // When this process ends or gives the job up; blocks until it is written. `for_successor`: a job
  // without checkpoints saves its model.
  void SaveLast(TrainingState state, bool for_successor);

 private:
  Resumed Resume(JobCheckpoints& source, const CheckpointOffers& offers, const CheckpointId& id,
                 const TrainingPlan& plan);

  const JobParts& parts_;
  const gossipgrad::v1::Assign& assign_;
  const JobSpec& spec_;
  Workload& workload_;
  JobMembership& membership_;
  JobCheckpoints checkpoints_;
  std::optional<SavedModel> saved_;  // empty: the model is never saved
  bool trained_ = false;
  ReplicaPlace place_;  // where it was trained last
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_RECOVERY_H_
