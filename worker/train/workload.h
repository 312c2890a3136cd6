// SPDX-License-Identifier: Apache-2.0
//
// What is trained. Membership, checkpoints, handover and exchange know nothing else of it. A Workload
// lives as long as the job and owns the replica; it makes one Stepper for each view.
//
// The trainer calls a stepper in this order, and may leave the view between any two calls:
//
//   MakeStrategy; [EnterView];
//   for each epoch { BeginEpoch; Step...; EndEpoch; [Evaluate]; CloseEpoch };
//   EndTraining; Finish; Release
//
// An epoch with no steps left gets only BeginEpoch and CloseEpoch. Steps are positions
// (step_numbers.h); epochs count from 0.
// Errors: after a DivergedError the worker gets another's replica. Any other kInternal, such as a
// broken device, costs the job this worker. kUnavailable, kDeadlineExceeded and kAborted are for
// peers alone, since the job then waits for another view.
// Thread-safety: for the job thread, except Stepper::StopWaiting.
#ifndef GOSSIPGRAD_WORKER_TRAIN_WORKLOAD_H_
#define GOSSIPGRAD_WORKER_TRAIN_WORKLOAD_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <map>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/clock.h"
#include "core/ids.h"
#include "core/metrics/sink.h"
#include "core/shares.h"
#include "core/spec/exchange/signs.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "worker/arena/param_arena.h"
#include "worker/elastic/view_entry.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/signs/replica.h"
#include "worker/exchange/signs/start_weights.h"
#include "worker/samples/sample_witness.h"
#include "worker/train/phase_timer.h"
#include "worker/train/reporter.h"
#include "worker/train/snapshot.h"
#include "worker/train/step_numbers.h"
#include "worker/train/training_plan.h"
#include "worker/train/training_result.h"
#include "worker/train/training_state.h"
#include "worker/transport/transport.h"

namespace gg {

// One worker's place in a view. Borrowed parts outlive the stepper.
struct ViewContext {
  JobSpec spec;
  int size = 1;
  Rank rank = 0;
  std::vector<int64_t> batches = {};  // the largest, by rank; empty: the workload's everywhere
  PeerGroup* group = nullptr;         // may be null when size is 1
  std::string transport = {};         // name of what `group` runs over, for the metrics
  Clock* clock = nullptr;
  MetricSink* metrics = nullptr;
  Reporter* reporter = nullptr;
  SampleWitness* witness = nullptr;  // may be null
  // What the rendezvous of this view has found. Empty: the run begins.
  std::optional<Standing> standing = std::nullopt;
  uint64_t number = 0;                // of the view
  ExchangeTuning tuning = {};         // `spec` has it applied
  ExchangePlan exchange = {};         // the trainer resolves it
  std::vector<int64_t> samples = {};  // of a step, by rank; the trainer divides them
};

// What the trainer lends to its stepper.
struct StepperContext {
  const ViewContext* view = nullptr;  // with its batches filled in
  TrainingPlan plan;
  uint64_t turn = 0;  // differs between the views of a run, equal on all members; 0 in the first
  // The stepper keeps up standing.read, standing.epoch, unshared, ring and loss_scale.
  TrainingState* state = nullptr;
  PhaseTimer* phases = nullptr;
  const StepNumbers* numbers = nullptr;
  Stream* update_stream = nullptr;  // of exchange and optimizer
  // Long waits and evaluations ask it, and end with its error.
  std::function<absl::Status()> may_continue;
  // The same for work without which the replica cannot be saved: no error if the job is suspended.
  std::function<absl::Status()> may_finish = nullptr;
  // Saves the checkpoint of the run's end, if one is due. For Release, if TrainingPlan::saves_last.
  std::function<absl::Status()> save_last = nullptr;
  // Whether this worker has been told to leave the view. Its peers then leave too, which is no fault.
  std::function<bool()> is_leaving = nullptr;
};

struct EpochShare {
  uint64_t steps = 0;  // that are left, the last ones of the epoch; equal on all members
  // In a short last epoch, `steps` count back from the end of the run instead of being cut there.
  bool exact = false;
};

struct StepOutcome {
  double loss = 0;  // mean over the batch
  double learning_rate = 0;
  ExchangeStats exchange = {};
  std::optional<uint64_t> samples = std::nullopt;  // none: a whole batch
  double ring_bytes = 0;                 // that the sample ring has sent per step, while it ran
  const NamedNumbers* logged = nullptr;  // the newest; lives as long as the stepper
};

class Stepper {
 public:
  virtual ~Stepper() = default;

  // Gives `exchange` its calls to the optimizer, and makes the strategy of it.
  virtual absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeStrategy(
      ExchangeContext exchange) = 0;

  // On all members after a rendezvous, before models are handed over or merged.
  virtual absl::Status EnterView() { return absl::OkStatus(); }

  // `exchange` is the same for all epochs, and is destroyed before the stepper.
  virtual absl::StatusOr<EpochShare> BeginEpoch(uint64_t epoch, ExchangeStrategy& exchange) = 0;
  // Computes the gradient of one batch and drives the exchange's hooks.
  virtual absl::StatusOr<StepOutcome> Step(uint64_t step) = 0;
  // After the epoch's last step; `step` is the next.
  virtual absl::Status EndEpoch(uint64_t /*step*/) { return absl::OkStatus(); }
  // Fills in what the workload measures. `model` stands in for the weights unless it is empty.
  virtual absl::Status Evaluate(ConstFlat model, EpochSummary& summary) = 0;
  // Sets standing.epoch to the oldest epoch of which a sample may be unread.
  virtual void CloseEpoch(uint64_t epoch) = 0;

  // The workload wants no more steps: the trainer reports the epoch so far, and ends the training.
  virtual bool EndsEarly() const { return false; }

  // After the last step, before the final average.
  virtual absl::Status EndTraining() { return absl::OkStatus(); }
  // Fills in the scores of the final weights, which are the members' mean if `averaged`.
  virtual absl::Status Finish(bool averaged, TrainingResult& result) = 0;
  // The trainer is done with the arena.
  virtual absl::Status Release(TrainingResult& /*result*/) { return absl::OkStatus(); }

  // Between two steps. Returns a DivergedError if the weights are not worth a checkpoint.
  virtual absl::Status CheckWeights() { return absl::OkStatus(); }
  // Brings StepperContext::state up to date before it is reported or stored.
  virtual void UpdateState() {}
  // False once the workload has shown that it needs its present samples per step for good.
  virtual bool TakesOtherShares() const { return true; }
  // The step before which the workload needs its present samples per step; 0 if it does not.
  virtual uint64_t HeldUntil() const { return 0; }
  // The view ends after the present step: peers are not waited for. From any thread.
  virtual void StopWaiting() {}
};

struct WorkloadFacts {
  // Checksums of what must be equal on all members.
  uint64_t data = 0;
  uint64_t model = 0;
  uint64_t model_file = 0;         // 0 = there is none
  bool starts_unequal = false;     // initial weights may differ, so a run begins with rank 0's
  bool sends_16_bits = false;      // as gossipgrad.v1.Prepared
  bool draws_own_batches = false;  // as gossipgrad.v1.Sharing
  int compute_pid = 0;             // the process that computes; 0 = the job thread does
  bool relocates = false;  // it checks a checkpoint's data itself, and its epochs may be others
  uint32_t training = 0;   // how many the script has ended before this one
  // Of a script, as in gossipgrad.v1.Prepared.
  std::map<std::string, std::string> traits = {};
  std::string device = {};
  bool rounds = false;
  bool mixes_momentum = true;  // gossip can reach the momentum of its optimizer
  std::string set_up_results = {};
};

class Workload {
 public:
  virtual ~Workload() = default;

  virtual Device& device() = 0;
  virtual ParamArena& arena() = 0;
  virtual Stream& stream() = 0;            // where gradients are computed
  virtual int64_t samples() const = 0;     // of an epoch
  virtual int64_t batch_size() const = 0;  // the largest, whatever this worker's share is
  virtual ShareRule share_rule() const = 0;
  // Before a view's stepper is made: a step has so many samples on this worker. The replica and its
  // optimizer's state stay, but arena() and stream() may be others afterwards.
  virtual absl::Status TakeShare(int64_t /*samples*/) { return absl::OkStatus(); }
  virtual WorkloadFacts facts() const = 0;
  // Marks as read what lies before the position at which a new run begins.
  virtual void SkipToStart(Standing& /*all*/) const {}
  // After a training has ended. True: this is now another one, which begins like a new run.
  virtual absl::StatusOr<bool> BeginNextTraining() { return false; }

  // `samples` of a step, by rank. kInvalidArgument: it cannot run on these workers; says what to
  // change.
  virtual absl::StatusOr<TrainingPlan> Plan(const std::vector<int64_t>& samples) const = 0;
  virtual absl::StatusOr<std::unique_ptr<Stepper>> MakeStepper(const StepperContext& context) = 0;
  // Before a view trains. `keep_common` takes equally many numbers on all members, and sets those
  // that differ to 0. `exchange` is that of the view.
  using KeepCommon = std::function<absl::Status(std::vector<uint64_t>&)>;
  virtual absl::Status CompareMembers(const Standing& /*all*/, const ExchangeSpec& /*exchange*/,
                                      const KeepCommon& /*keep_common*/) {
    return absl::OkStatus();
  }
  // Whether the members, as CompareMembers has last found them, can mix each other's momentum.
  virtual bool MembersMixMomentum() const { return true; }
  // What a joining worker needs beside the arena.
  virtual ExtraState extra_state() { return {}; }

  // As gossipgrad.v1.Progress.
  virtual bool HasRareRows() const { return false; }

  // For sign-mean. The trainer makes the replica when a view needs it, and drops it when one does not.
  virtual absl::StatusOr<std::unique_ptr<SignReplica>> MakeSignReplica() {
    return MakeHostSignReplica(device(), arena());
  }
  struct SignsCost {
    bool fits;       // into the free memory
    double seconds;  // of a step, beyond gossip's
  };
  virtual SignsCost CostOfSigns(int workers) {
    const double copy = device().uses_host_memory() ? 0 : sizeof(float);
    return {HostHasRoomForSigns(arena(), workers, kSignStateBytes + copy),
            kHostSignSeconds * static_cast<double>(arena().size())};
  }
  std::shared_ptr<SignReplica> sign_replica;
  // The trainer keeps these during the first steps on a slow link, for the next view.
  std::optional<StartWeights> start_weights;

  // The rest is called only if the job asks for it.

  // spec.checkpoint, and a rolling restart of the only worker.
  virtual absl::StatusOr<ReplicaSnapshot> Snapshot() { return Lacks("checkpoints"); }
  // kInvalidArgument: it is of another model.
  virtual absl::Status CheckStored(const StoredReplica&) { return Lacks("checkpoints"); }
  // Returns a sentence for each thing that starts again or has changed. `updates`, which the
  // stored optimizer state has seen, becomes 0 if that state is dropped.
  virtual absl::StatusOr<std::vector<std::string>> Restore(const StoredReplica&,
                                                           uint64_t& /*updates*/) {
    return Lacks("checkpoints");
  }
  // After Restore, with WorkloadFacts::relocates: expresses the progress in this workload's epochs.
  virtual absl::Status Relocate(const TrainingPlan&, TrainingState& /*stored*/) {
    return Lacks("checkpoints");
  }

  // spec.model.output.
  virtual absl::Status CheckOutput() { return Lacks("model file"); }
  virtual absl::Status WriteOutput(const std::string& /*path*/) { return Lacks("model file"); }

  // spec.exchange.proportional_batches: starts again with the batch size that `choose` returns.
  using ChooseBatch =
      std::function<absl::StatusOr<int64_t>(double samples_per_second, int64_t min_size)>;
  virtual absl::Status FitBatchToSpeed(Clock&,
                                       const std::function<absl::Status()>& /*may_continue*/,
                                       const ChooseBatch& /*choose*/) {
    return Lacks("proportional batches");
  }

 private:
  static absl::Status Lacks(const std::string& what) {
    return absl::UnimplementedError("this kind of job has no " + what);
  }
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_WORKLOAD_H_
