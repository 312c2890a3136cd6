// SPDX-License-Identifier: Apache-2.0
//
// The trainer of trainer.h. How it is made of its parts is in job_trainer.cc, what it does with them in trainer.cc.
// Thread-safety: as Trainer.
#ifndef GOSSIPGRAD_WORKER_TRAIN_JOB_TRAINER_H_
#define GOSSIPGRAD_WORKER_TRAIN_JOB_TRAINER_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/sync.h"
#include "worker/elastic/view_entry.h"
#include "worker/engine/evaluate.h"
#include "worker/engine/sample_feed.h"
#include "worker/engine/step_loop.h"
#include "worker/engine/updater.h"
#include "worker/exchange/exchange.h"
#include "worker/train/progress_meter.h"
#include "worker/train/step_numbers.h"
#include "worker/train/trainer.h"

namespace gg {

class JobTrainer final : public Trainer {
 public:
  JobTrainer(TrainerContext context, TrainingPlan plan);
  absl::Status Build();  // once, before all else

  const TrainingPlan& plan() const override { return plan_; }
  absl::StatusOr<TrainingResult> Run() override;
  void Stop(absl::Status why) override;
  void LeaveView() override;
  void Suspend() override;
  bool left_view() const override;
  bool at_checkpoint() const override;
  TrainingState TakeState() override;

 private:
  ParamArena& arena() { return c_.network->arena(); }
  // Whether the run began in an earlier view.
  bool resumed() const { return c_.standing.has_value(); }
  bool regression() const { return c_.train->targets > 0; }
  // Tells the views of a run apart, for what is drawn in each of them; 0 where the run begins.
  uint64_t Turn() const;
  // What the exchange draws by: it counts its steps from 0 in each view, and would draw the same again.
  uint64_t ExchangeSeed() const;
  // What everything that talks to the other workers needs.
  ExchangeContext AmongAll();
  absl::Status BuildFeed();
  absl::Status BuildExchange();

  absl::Status StopRequest() const;
  absl::Status MayGoOn() const;         // between two steps
  absl::Status MayGoOnScoring() const;  // within an evaluation

  // The replica becomes what the view begins with.
  absl::Status Enter();
  // Notes whether `status` says that this replica computes what is not finite: then it leaves the view for that of another.
  absl::Status Judge(absl::Status status);
  // That some had trained apart from the others, and how far this replica was from the average of all.
  void TellMerged(double distance);
  // Those that the loaders have skipped since the last call.
  void ReportBadRecords(uint64_t step);
  absl::Status Train(ProgressMeter& meter);
  // The steps from position `begin` on.
  absl::Status TrainEpoch(uint64_t epoch, uint64_t begin, uint64_t end, StepLoop& loop,
                          ProgressMeter& meter);
  // While it is cut off from them.
  absl::Status WaitForOthers();
  absl::Status Settle();
  // Ends the epoch whose steps are over; scores the method's model on the own slice when the spec asks for it.
  absl::Status EndEpoch(uint64_t finished);
  absl::Status RestoreFrozen();
  absl::Status Complete(ProgressMeter& meter);
  double EpochsAt(uint64_t finished) const {
    return static_cast<double>(finished) / static_cast<double>(plan_.steps_per_epoch);
  }
  // Since the run began.
  TradeStats Trades() const;

  // After `finished` steps. An error where the members are to meet for it.
  absl::Status Checkpoint(uint64_t finished);
  // The replica is all that there is of the model; all members do this.
  absl::Status MakeWhole();
  // The run is over in this view only: leaves the replica as the next one can take it.
  absl::Status Leave();
  void CompleteState();
  // In this view: for each sample of this worker, how many of those read whose models it has met.
  double OthersMet() const;
  void CountUpdates(bool whole);  // of the optimizer's state, which is all here or not

  const TrainerContext c_;
  const TrainingPlan plan_;
  const ViewNeeds needs_;
  const std::vector<int64_t> batches_;  // by rank
  const int64_t batch_;                 // samples of a step on this rank
  const bool rings_;                    // samples travel
  const SampleLoaderOptions load_;
  StepNumbers numbers_;
  PhaseTimer phases_;
  TrainingState state_;  // but for what other members count; see CompleteState
  Scorer scorer_;
  // In order of construction; the exchange ends before what it borrows.
  Stream* stream_ = nullptr;  // the network's: what it has enqueued comes first
  // Of exchange and optimizer, so that the network need not wait for them: null where calls have finished when they return.
  std::unique_ptr<Stream> own_stream_;
  Stream* update_stream_ = nullptr;  // the one or the other
  std::unique_ptr<Updater> updater_;
  std::unique_ptr<SampleFeed> feed_;
  std::unique_ptr<ViewEntry> entry_;  // null: all begin with what they have
  std::unique_ptr<ExchangeStrategy> exchange_;
  TrainingResult result_;
  bool sick_ = false;  // the replica computes what is not finite

  mutable Mutex mu_;
  absl::Status stop_ ABSL_GUARDED_BY(mu_);
  bool leaving_ ABSL_GUARDED_BY(mu_) = false;    // LeaveView was called
  bool suspended_ ABSL_GUARDED_BY(mu_) = false;  // Suspend was
  bool closing_ ABSL_GUARDED_BY(mu_) = false;    // all are waited for, whatever the method
  bool meeting_ ABSL_GUARDED_BY(mu_) = false;    // this view ends with a checkpoint
  bool left_ ABSL_GUARDED_BY(mu_) = false;
};

// What a run ends with where it can go on among other members.
bool IsOfMembers(const absl::Status& status);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_JOB_TRAINER_H_
