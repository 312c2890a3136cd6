// SPDX-License-Identifier: Apache-2.0
//
// The checkpoints of one job on one worker: writes them beside the training, and finds the one that the members begin with
// (worker/checkpoint/README.md#checkpoints).
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_CHECKPOINTS_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_CHECKPOINTS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/ids.h"
#include "core/spec/job_spec.h"
#include "worker/checkpoint/offers.h"
#include "worker/checkpoint/store.h"
#include "worker/checkpoint/writer.h"
#include "worker/job/job_parts.h"
#include "worker/job/job_reporter.h"
#include "worker/train/workload.h"

namespace gg {

// Where a replica was trained last.
struct ReplicaPlace {
  uint64_t view = 0;
  Rank rank = 0;
  int workers = 1;
  TrainingPlan plan = {.steps_per_epoch = 1};
  int writers = 0;        // how many of the members write; 0: all
  bool is_alone = false;  // the other members take no part, and report nothing
  bool writes = true;     // whether this one does
};

// What the run begins with on one worker.
struct TakenReplica {
  TrainingState state;
  double epochs =
      -1;  // that it had been trained for; negative: this worker has none, and `state` is a newcomer's
};

class JobCheckpoints {
 public:
  // Borrows `parts` and `spec`. `facts`: of the workload. `on_thread_start`: as in BatchSourceOptions.
  JobCheckpoints(const JobParts& parts, std::string job_id, const JobSpec& spec,
                 const WorkloadFacts& facts, std::function<void()> on_thread_start);

  bool writes() const { return !spec_.checkpoint.folder.empty(); }
  // Whether the members have to agree on what they begin with.
  bool resumes() const { return writes() || !spec_.checkpoint.resume_from.empty(); }

  // Before anybody waits for this worker. kInvalidArgument, kFailedPrecondition: what it would begin with is of another model or of
  // other data; kUnknown: it may not write. A full disk is told to `reporter` only: there may be room when a checkpoint is due.
  absl::Status Check(Workload& workload, JobReporter& reporter);

  // What a worker of this rank finds that could be begun with, each replica that it would take read to its last byte. `reporter` is told of
  // damaged ones. `whole`: a checkpoint that all members are known to have written.
  CheckpointOffers Offers(Rank rank, int size, JobReporter& reporter,
                          const std::string& whole = "");
  // Puts the chosen replica into the workload. kInvalidArgument: it is of another model, or an earlier run has trained more than `plan`
  // has; other errors are the device's.
  absl::StatusOr<TakenReplica> Take(const CheckpointId& id, const TrainingPlan& plan,
                                    Workload& workload);
  // Once after Take: what started again or changed since that checkpoint, a sentence each.
  std::vector<std::string> TakeChanges() { return std::exchange(changes_, {}); }

  // Whether the last one is still being written.
  bool writing() const { return writer_.busy(); }
  // How long the last one took to copy and to write; zero before the first.
  absl::Duration last_cost() const { return absl::Seconds(last_cost_seconds_.load()); }
  // Copies the replica and returns; the rest is done while it trains on. Its number is that of state.standing.checkpoints. Trouble is
  // told to the coordinator and costs nothing but this checkpoint. A member that does not write reports
  // zero bytes, since the coordinator waits for all.
  void Save(const TrainingState& state, const ReplicaPlace& place, Workload& workload);
  // One is due, and the one before is not written yet.
  void LeaveOut(const TrainingState& state, const ReplicaPlace& place);
  void Finish() { writer_.Finish(); }

 private:
  // Of this run, and of the one that it began with while it has few of its own. The newest first.
  std::vector<StoredCheckpoint> Found() const;
  std::string RunFolder() const;
  absl::Status CheckFolder() const;
  bool IsOfThisRun(const StoredCheckpoint& checkpoint) const;
  bool IsOfOtherData(const CheckpointManifest& manifest) const;
  absl::Status CheckLength(const StoredCheckpoint& checkpoint, const CheckpointManifest& manifest,
                           const TrainingPlan& plan) const;
  void Tell(const CheckpointId& id, const TrainingState& state, const ReplicaPlace& place,
            uint64_t bytes, double seconds, const absl::Status& status) const;

  const JobParts& parts_;
  const std::string job_id_;
  const JobSpec& spec_;
  const WorkloadFacts facts_;
  struct Candidate {
    StoredCheckpoint checkpoint;
    CheckpointManifest manifest;
  };
  std::map<CheckpointId, Candidate> candidates_;  // of the last Offers
  std::vector<std::string> changes_;              // of the last Take
  std::atomic<double> last_cost_seconds_ = 0;
  CheckpointWriter writer_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_CHECKPOINTS_H_
