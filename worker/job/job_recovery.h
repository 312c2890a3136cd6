// SPDX-License-Identifier: Apache-2.0
//
// When a worker stores its replica and what it resumes from: the job's checkpoints, or the model that
// it saved for a rolling restart (worker/checkpoint/README.md#checkpoints).
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_RECOVERY_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_RECOVERY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "worker/job/job_checkpoints.h"
#include "worker/job/job_membership.h"
#include "worker/job/saved_model.h"
#include "worker/train/checkpoint_clock.h"

namespace gg {

class JobRecovery {
 public:
  // Borrows all. `on_thread_start`: as in WorkloadRequest.
  JobRecovery(const JobParts& parts, const gossipgrad::v1::Assign& assign, const JobSpec& spec,
              Workload& workload, JobMembership& membership, std::function<void()> on_thread_start);

  JobCheckpoints& checkpoints() { return checkpoints_; }
  bool trained() const { return trained_; }

  // A rendezvous has found `all`, which the next training begins with.
  void OnRendezvous(const Standing& all);
  // The replica is about to be trained in the present view.
  void OnTraining(const TrainingPlan& plan);
  // After each of its steps, if the job takes checkpoints by the clock.
  void OnStep(const TrainingState& state);
  // That training is over; the view is still the present one.
  void OnTrainingEnded();

  // These put a stored replica into the workload. No value: it continues with what it has.
  using Resumed = absl::StatusOr<std::optional<TrainingState>>;
  Resumed ResumeSavedModel(const TrainingPlan& plan);
  // All members call it, and agree on the checkpoint.
  Resumed ResumeCheckpoint(const TrainingPlan& plan);

  // After the rendezvous for a checkpoint, which found `all`.
  void SaveAtRendezvous(TrainingState state, const Standing& all);
  // Where the members do not rendezvous for it.
  void SaveInPassing(const TrainingState& state);
  // These two are as in TrainerContext. Without the coordinator nobody replaces a lost rank 0, so
  // every member saves.
  bool IsTimeToSave(absl::Duration next_in, bool has_coordinator);
  void SaveAlone(const TrainingState& state);
  // When this process ends or gives the job up; blocks until it is written. `for_successor`: a job
  // without checkpoints saves its model.
  void SaveLast(TrainingState state, bool for_successor);

 private:
  Resumed Resume(JobCheckpoints& source, const CheckpointOffers& offers, const CheckpointId& id,
                 const TrainingPlan& plan);
  // What to store without a rendezvous. Where some members write nothing, `own` must not count an
  // epoch as over that one of them is still in.
  TrainingState ForAllMembers(TrainingState own) const;

  const JobParts& parts_;
  const gossipgrad::v1::Assign& assign_;
  const JobSpec& spec_;
  Workload& workload_;
  JobMembership& membership_;
  JobCheckpoints checkpoints_;
  std::optional<SavedModel> saved_;       // empty: the model is never saved
  std::optional<CheckpointClock> clock_;  // empty: the job takes none by the clock
  bool trained_ = false;
  ReplicaPlace place_;  // where it was trained last
  // Kept with checkpoint.replicas only: the epochs that all members have ended, and what the last
  // rendezvous found to be read of later ones.
  uint64_t epochs_ended_ = 0;
  std::map<uint64_t, SampleSet> read_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_RECOVERY_H_
