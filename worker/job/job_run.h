// SPDX-License-Identifier: Apache-2.0
//
// The life of one job on one worker, as a state machine (ARCHITECTURE.md has its picture). Each state
// is one method, which returns the next state; an error is a failure of the job on this worker.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_RUN_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_RUN_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/failure.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "platform/pause_meter.h"
#include "platform/placed_thread.h"
#include "worker/arena/lazy_device.h"
#include "worker/job/job_membership.h"
#include "worker/job/job_recovery.h"
#include "worker/job/roll_call.h"
#include "worker/train/trainer.h"

namespace gg {

enum class JobRunState {
  kPreparing,  // makes the workload         -> kStarting; kAwaitingView if it joins a running job
  kStarting,   // waits for all, resumes     -> kTraining; kRendezvous if resumed; kAwaitingView
  kTraining,   // steps, in one view         -> kFinishing; kAwaitingView;
               // kRendezvous for a checkpoint, or for a script's next training
  kAwaitingView,  // waits for the coordinator  -> kRendezvous
  kRendezvous,    // merges progress, saves     -> kTraining; kAwaitingView if a member is missing
  kFinishing,     // writes the model, reports  -> kFinished
  kStopping,  // saves, if it is suspended  -> kStopped; follows any state when the job is stopped
  kFinished,
  kStopped,
};

class JobRun {
 public:
  // Borrows all. `assign` is the job at hand of `orders`.
  JobRun(const JobParts& parts, const gossipgrad::v1::Assign& assign, JobOrders& orders,
         PairWatch& pairs);

  // Once. kFinished when nobody needs this worker's links any more, or kStopped.
  absl::StatusOr<JobRunState> Run();

  uint64_t view() const { return membership_.view_number(); }
  FailurePhase phase() const { return phase_; }

 private:
  using Next = absl::StatusOr<JobRunState>;
  Next Advance(JobRunState state);
  Next Prepare();
  Next Start();
  Next Train();
  Next AwaitView();
  Next Rendezvous();
  Next Finish();
  Next Stop();

  enum class Occasion { kNewView, kCheckpoint, kResume, kSlicesLost };  // of a rendezvous
  // A rendezvous in the next checkpoint interval of the same view.
  Next NextInterval(Occasion occasion);
  // The script trains again. The run's sums and checkpoint numbers continue from `last`.
  Next NextTraining(TrainingState last);
  // No member has a whole model, as all of them know.
  Next ReturnToCheckpoint();
  // A talk with the others has ended with `status`: kAwaitingView if another view can help.
  Next AfterBrokenTalk(absl::Status status);

  // Of a member that has not trained.
  TrainingState Untrained() const;

  JobView& here() { return membership_.here(); }
  absl::Status Enter(View view, Rank rank);
  absl::Status MakeWorkload();
  void MakeRecovery();
  void UnbindThread();
  absl::Status MakeTrainer(std::vector<int64_t> batches = {},
                           std::optional<Standing> standing = {});
  absl::Status UseProportionalBatches();
  // Every member must call this at the same point, before it makes the view's trainer.
  absl::Status CompareMembers(const Standing& all, absl::Duration timeout);
  // For each view, since the steps depend on the number of workers.
  void ReportPrepared(const View& view);
  absl::Status WriteModel();
  absl::Status FinishUploads(bool with_model);
  // If the job ends here without its final average. Returns a sentence that names the file.
  std::string SaveOwnReplica();
  // A job with checkpoints spends the grace period on writing one.
  bool HandsOver() const {
    return parts_.hands_over && spec_.workers.lost == "continue" && spec_.checkpoint.folder.empty();
  }
  bool WritesModel() { return here().rank == 0 && !spec_.model.output.empty(); }

  const JobParts& parts_;
  const gossipgrad::v1::Assign& assign_;
  JobOrders& orders_;
  const std::string& job_id_;
  const JobSpec spec_;

  // In order of construction: buffers lent to links live until the links are done with them.
  std::unique_ptr<Device> own_device_;
  std::optional<LazyDevice> lazy_device_;  // around a script's
  Device* device_ = nullptr;
  JobMembership membership_;
  std::optional<PauseMeter> pauses_;
  std::optional<PlacedThread> placed_;
  std::unique_ptr<Workload> workload_;
  std::optional<JobRecovery> recovery_;
  std::optional<RollCall> barrier_;   // while it trains with others
  std::unique_ptr<Trainer> trainer_;  // from when it is made until it has run

  // What one state leaves for the next.
  TrainingPlan plan_;                     // of the last trainer
  std::string transport_;                 // of the present view, in words
  ExchangeTuning tuning_;                 // of the present view
  std::optional<TrainingState> carried_;  // between two trainers
  absl::Status cause_;                    // of the end of the last view
  FailurePhase phase_ = FailurePhase::kPreparing;
  Occasion occasion_ = Occasion::kNewView;
  bool has_met_others_ = false, lacks_only_average_ = false;
  TrainingResult result_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_RUN_H_
