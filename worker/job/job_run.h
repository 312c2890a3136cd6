// SPDX-License-Identifier: Apache-2.0
//
// One job on one worker, from its assignment to its end: prepares, and trains through all views that the job goes through
// (docs/protocols.md#membership-changes), and through the sections of each between checkpoints
// (docs/protocols.md#checkpoints). Leaving one, it keeps the old links until
// everybody has come into the new one, since somebody may still be in a step of the old.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_RUN_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_RUN_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/ids.h"
#include "core/spec/job_spec.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "platform/placed_thread.h"
#include "worker/engine/job_model.h"
#include "worker/job/job_checkpoints.h"
#include "worker/job/job_orders.h"
#include "worker/job/job_parts.h"
#include "worker/job/job_view.h"
#include "worker/job/pair_watch.h"
#include "worker/job/roll_call.h"
#include "worker/job/saved_model.h"
#include "worker/train/trainer.h"

namespace gg {

class JobRun {
 public:
  // All but `assign` is borrowed. `assign` is the job at hand of `orders`.
  JobRun(const JobParts& parts, const gossipgrad::v1::Assign& assign, JobOrders& orders,
         PairWatch& pairs);

  // Once. Returns when the worker has finished and nobody needs its links any more. Errors: what this worker could not do, or why
  // it was stopped.
  absl::Status Run();

  uint64_t view() const { return view_number_; }  // the last one that it was in

 private:
  absl::Status Prepare();
  // Told before anything is trained, to be compared with the others'; for each view anew, since steps depend on the number of workers.
  void ReportPrepared(const View& view, const TrainingPlan& plan);
  absl::StatusOr<TrainingResult> Begin();
  absl::StatusOr<TrainingResult> Join();
  // Into the next view, which is waited for, or the next section of this one. `why`: what ended the one before.
  absl::StatusOr<TrainingResult> GoOn(const absl::Status& why);
  absl::StatusOr<gossipgrad::v1::NewView> AwaitView(const absl::Status& why);
  // The members agree on what they begin with. Empty: with what they have.
  absl::StatusOr<std::optional<TrainingState>> TakeUp();
  // The same from the model that this worker's predecessor saved. Empty: there is none.
  absl::StatusOr<std::optional<TrainingState>> TakeSavedModel();
  absl::StatusOr<std::optional<TrainingState>> TakeFrom(JobCheckpoints& source,
                                                        const CheckpointId& id, int workers);
  // What of the network has not been trained yet.
  TrainingState Untrained();
  // Where the members do not meet for a checkpoint.
  void SaveInPassing(const TrainingState& state);
  // What has been reached, when this process ends or gives the job up.
  void KeepState(TrainingState reached);
  absl::StatusOr<TrainingResult> Train(std::unique_ptr<Trainer> trainer);
  absl::Status Finish(const TrainingResult& result);
  absl::Status WriteModel();
  // Whether neither the coordinator nor half of the other members can be reached: then this has waited a little.
  bool CutOff();

  absl::StatusOr<std::unique_ptr<JobView>> Enter(View view, Rank rank);
  absl::StatusOr<Standing> MusterHere(const Standing& own, absl::Duration patience);
  // Lets orders end what this worker has to say to the others, as long as the returned value lives.
  template <typename Talk>
  auto Interruptible(Talk& talk);
  absl::StatusOr<std::unique_ptr<Trainer>> MakeTrainer(std::vector<int64_t> batches,
                                                       std::optional<Standing> standing = {},
                                                       TrainingState carried = {});
  // The batch sizes by rank that the speeds of the workers give. All members have begun.
  absl::StatusOr<std::vector<int64_t>> AgreeOnBatches();
  // What the coordinator needs beyond the start time-out of the job to say Begin or Stop.
  static constexpr absl::Duration kBeginMargin = absl::Seconds(30);
  // Somebody is missing, or has gone on already: the coordinator names those who are left.
  static bool WaitsForAnotherView(const absl::Status& meeting);
  // A job with checkpoints spends the grace period on writing one.
  bool HandsOver() const {
    return parts_.hands_over && spec_.workers.lost == "continue" && spec_.checkpoint.folder.empty();
  }
  bool WritesModel() const { return here_->rank == 0 && !spec_.model.output.empty(); }
  // In case that the one that writes it is lost at the very end.
  bool KeepsModel() const { return here_->rank != 0 && !spec_.model.output.empty(); }

  const JobParts& parts_;
  const gossipgrad::v1::Assign& assign_;
  JobOrders& orders_;
  PairWatch& pairs_;
  const std::string& job_id_;
  const JobSpec spec_;

  uint64_t view_number_;
  // In order of construction: buffers lent to links live until these have finished with them.
  std::unique_ptr<Device> own_device_;
  Device* device_ = nullptr;
  std::vector<std::unique_ptr<JobView>>
      left_;                       // views whose members are on their way into this one
  std::unique_ptr<JobView> here_;  // null: not a member yet
  std::optional<PlacedThread> placed_;
  std::optional<JobModel> model_;
  const std::shared_ptr<BadRecords> bad_records_ = std::make_shared<BadRecords>(spec_.data);
  gossipgrad::v1::Prepared prepared_;  // with the fingerprint of the weights that all began with
  std::optional<JobCheckpoints> checkpoints_;
  std::optional<SavedModel> saved_;    // empty: the model is never saved
  std::optional<RollCall> roll_call_;  // while it trains with others
  // Of a view that was left, for the next one; empty: the job cannot go on.
  std::optional<TrainingState> carried_;
  enum class Meeting { kNewView, kCheckpoint, kResumed } meeting_ = Meeting::kNewView;  // the next
  bool trained_ = false;  // all that the others need to know of this worker is in carried_
  ReplicaPlace place_;    // of the last trainer
  absl::Time look_at_ = absl::InfinitePast();  // at the links again, while the coordinator is away
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_RUN_H_
