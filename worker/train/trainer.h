// SPDX-License-Identifier: Apache-2.0
//
// One worker's training in one view: enters the view, runs the workload's steps epoch by epoch, and
// ends with the final average or leaves the view.
// Thread-safety: Stop, Suspend and the ways to leave may be called from any thread and only leave a note;
// the rest is for the job thread.
#ifndef GOSSIPGRAD_WORKER_TRAIN_TRAINER_H_
#define GOSSIPGRAD_WORKER_TRAIN_TRAINER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/sync.h"
#include "worker/elastic/view_entry.h"
#include "worker/exchange/exchange.h"
#include "worker/train/common_stop.h"
#include "worker/train/progress_meter.h"
#include "worker/train/workload.h"

namespace gg {

struct TrainingOutcome {
  enum class Kind {
    kFinished,
    kViewChanged,    // the members have changed, or one is missing that the algorithm needs
    kCheckpointDue,  // the members rendezvous for it and continue in the same view
    kDiverged,       // this replica is not finite; another member may have a valid one
    kSuspended,      // this process is about to end
  };
  Kind kind = Kind::kFinished;
  TrainingResult result = {};  // kFinished
  TrainingState state = {};    // otherwise: what the next view begins with
  absl::Status cause = {};     // kViewChanged, kDiverged: for the coordinator and the log
};

// Whether a call ended because of a peer or a new view, so that the job can continue in another.
bool IsMembershipChange(const absl::Status& status);

// Borrowed parts must outlive the trainer. Empty callbacks are skipped.
struct TrainerContext {
  ViewContext view;
  Workload* workload = nullptr;
  TrainingState carried = {};  // from the view before
  // Before each step: whether this worker is cut off and must wait. May block for a moment.
  std::function<bool()> cut_off = nullptr;
  // After Suspend: an error gives the present step up, and with it the last checkpoint.
  std::function<absl::Status()> may_finish = absl::OkStatus;
  // Sees the samples that this worker has read so far.
  std::function<void(const TrainingState&)> after_step = nullptr;
  // Takes a checkpoint for which the members do not rendezvous.
  std::function<void(const TrainingState&)> save = nullptr;
  // Whether this worker should take one by the clock, if the next other one or the end is so far off.
  std::function<bool(absl::Duration)> is_time_to_save = nullptr;
  // Takes that one, in which the other members have no part.
  std::function<void(const TrainingState&)> save_alone = nullptr;
  // The number of the last one that another member has taken alone.
  std::function<uint64_t()> saved_by_other = nullptr;
  // Whether all members have reached a checkpoint, where the algorithm can do without some. If
  // not, training continues without it. May block.
  std::function<absl::StatusOr<bool>()> barrier = nullptr;
  // How long this process has not run at all so far (platform/pause_meter.h).
  std::function<absl::Duration()> paused = nullptr;
  // How long the thread that computes has waited for a free core so far.
  std::function<absl::Duration()> core_wait = nullptr;
  bool probes_link = false;  // for the reports; equal on all members
  bool is_first = false;     // this worker's link has not been measured, nor the job tuned
};

class Trainer {
 public:
  // kInvalidArgument: the job cannot run on so many workers or samples; says what to change.
  static absl::StatusOr<std::unique_ptr<Trainer>> Make(TrainerContext context);

  const TrainingPlan& plan() const { return plan_; }

  // Once. An error is a failure of the job on this worker, or the reason given to Stop.
  absl::StatusOr<TrainingOutcome> Run();
  // After Run: the replica is whole and has had its last step, but the final average has failed.
  bool lacks_only_average() const { return lacks_only_average_; }

  // After Run has ended with the reason given to Stop.
  const TrainingState& state() const { return state_; }

  // Ends Run within a step with `why` (not OK). The first reason counts.
  void Stop(absl::Status why);
  // Ends Run with kViewChanged between two steps, and at once where the algorithm waits for all
  // workers. A run whose steps are done finishes, unless it waits for others.
  void LeaveView();
  // The same, but after the last step that any of the `staying` ranks has begun (common_stop.h). It
  // needs the real clock.
  void LeaveViewWith(std::vector<Rank> staying, bool changes_shares);
  // As LeaveView, with kSuspended; evaluations are broken off as well.
  void Suspend();

 private:
  using Kind = TrainingOutcome::Kind;
  using Exit = absl::StatusOr<std::optional<Kind>>;  // no kind: training continues

  Trainer(TrainerContext context, TrainingPlan plan);
  absl::Status Build();
  ExchangeContext AmongAll() const;
  bool resumed() const { return view_.standing.has_value(); }
  double EpochsAt(uint64_t step) const { return plan_.EpochsAt(step); }

  // The position after the last step.
  uint64_t Reached() const {
    return numbers_.done() > 0 ? numbers_.PositionOf(numbers_.done()) : state_.step;
  }

  // What other threads have asked for.
  Exit Requested() const;
  bool IsLeaving() const;  // As StepperContext::is_leaving.
  absl::Status MayEvaluate() const;

  Exit Train();
  absl::Status Enter();
  absl::Duration SilenceTimeout() const;
  Exit TrainEpoch(uint64_t begin, uint64_t end);
  Sharing OwnSharing() const;
  void MeasureLink();
  absl::Status KeepStartWeights();
  void ProbeLink(double ring_bytes);
  Exit WaitWhileCutOff();
  absl::Status ReportEpoch(uint64_t step);
  // If one is due after the last step, which led to position `step`.
  Exit Checkpoint(uint64_t step);
  // Without waiting for the others.
  absl::Status SaveInPassing();
  absl::Status SaveLast();
  // If it is time. It leaves the exchange as it is, so that the result does not depend on the clock.
  // `next` is the position at which the replica is saved anyway.
  absl::Status SaveByClock(uint64_t step, uint64_t next);
  Exit Complete();
  // Leaves the replica as the next view can take it.
  absl::StatusOr<TrainingOutcome> Leave(Kind kind, absl::Status cause);

  absl::Status NoteDivergence(absl::Status status);
  absl::Status Settle();
  // Also gathers optimizer state that is spread over the members; all of them call it.
  absl::Status Consolidate();
  // Stops the timer and completes state_. `whole`: all optimizer state is here.
  absl::Status UpdateState(bool whole);
  // For each sample of this worker, how many those read whose models it has met in this view.
  double OthersMet() const;

  const TrainerContext c_;
  const ViewContext& view_ = c_.view;
  const TrainingPlan plan_;
  const int64_t batch_;  // this worker's samples of a step
  const bool draws_own_batches_ = c_.workload->facts().draws_own_batches;
  const uint64_t turn_;  // as in StepperContext
  // The exchange counts its steps from 0 in each view, and would draw the same again by one seed.
  const uint64_t exchange_seed_;
  StepNumbers numbers_;
  PhaseTimer phases_;
  ProgressMeter meter_;
  TrainingState state_;
  bool lacks_only_average_ = false;
  TrainingResult result_;
  bool diverged_ = false;
  std::optional<std::pair<uint64_t, absl::Time>> first_step_;  // its position and its end
  std::optional<LinkProbe> probe_;
  // In order of construction: the exchange ends before what it borrows.
  std::unique_ptr<Stream> own_stream_;  // on a GPU, so that computing need not wait for updates
  Stream* update_stream_ = nullptr;     // that one or the workload's
  std::unique_ptr<Stepper> stepper_;
  std::unique_ptr<ViewEntry> entry_;  // null: all begin with what they have
  std::unique_ptr<ExchangeStrategy> exchange_;

  mutable Mutex mu_;
  absl::Status stop_ ABSL_GUARDED_BY(mu_);
  bool leaving_ ABSL_GUARDED_BY(mu_) = false;
  bool suspended_ ABSL_GUARDED_BY(mu_) = false;
  bool averaging_ ABSL_GUARDED_BY(mu_) = false;  // all are waited for, whatever the algorithm

  std::optional<CommonStop>
      common_stop_;  // with other members; last, since its thread uses the rest
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_TRAINER_H_
