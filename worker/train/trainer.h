// SPDX-License-Identifier: Apache-2.0
//
// One job on one worker: the steps of all epochs, the evaluations between them, the closing average
// and the final scores. Everything concrete (device, network, links) is handed in.
//
// At the end, in this order: the exchange settles; this replica is scored on the whole test set;
// the ring is drained; the replicas are averaged; the averaged model is scored on this worker's
// slice of the test set. Thread-safety: Make and Run belong to the training thread, Stop may be
// called from any thread.
#ifndef GOSSIPGRAD_WORKER_TRAIN_TRAINER_H_
#define GOSSIPGRAD_WORKER_TRAIN_TRAINER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/ids.h"
#include "core/metrics/sink.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "worker/data/bad_records.h"
#include "worker/data/dataset.h"
#include "worker/elastic/standing.h"
#include "worker/exchange/exchange.h"
#include "worker/nn/network.h"
#include "worker/optim/frozen_weights.h"
#include "worker/samples/sample_witness.h"
#include "worker/trade/sample_ring.h"
#include "worker/train/phase_timer.h"
#include "worker/train/reporter.h"
#include "worker/train/training_plan.h"
#include "worker/train/training_result.h"
#include "worker/transport/transport.h"

namespace gg {

// What a worker takes from one view of its job to the next, beside the network, whose arena keeps weights, optimizer state and
// buffers. Made by Trainer::TakeState; a newcomer's holds Standing::OfNewcomer and nothing else.
struct TrainingState {
  Standing standing = {};  // its own, for the muster
  uint64_t step = 0;       // of the run, where the last view was left
  // The rest is the next trainer's: sums since the run began.
  uint64_t samples = 0;
  ExchangeStats exchange = {};
  TradeStats ring = {};
  PhaseTotals phases = {};
  absl::Duration evaluation = {};  // the longest of this replica on its slice
  float loss_scale = 0;            // of precision fp16; 0: the first one
  bool late_by_habit = false;      // as the exchange says; of this machine, so in no checkpoint
  // The epoch at hand, and of it the sum over its steps so far, and how many.
  uint64_t epoch = 0;
  double epoch_loss = 0;
  uint64_t epoch_steps = 0;
  std::vector<EpochSummary> epochs = {};  // that are over, the newest at most
};

// Borrowed parts must outlive the trainer.
struct TrainerContext {
  JobSpec spec;
  int size = 1;
  Rank rank = 0;
  Device* device = nullptr;
  // By rank; empty: spec.train.batch_size everywhere. Their mean is that size. Replicas count in
  // averages in proportion to them. Not read where `standing` has them.
  std::vector<int64_t> batches;
  Network* network = nullptr;             // built for this rank's batch size, with fresh weights
  const FrozenWeights* frozen = nullptr;  // put back into the final model; may be null
  PeerGroup* group = nullptr;             // may be null when size is 1
  std::string transport;                  // name of what `group` runs over, for the metrics
  std::shared_ptr<const Dataset> train, test;
  std::shared_ptr<BadRecords> bad_records = nullptr;  // of the whole run; null: of this view
  bool contiguous_shards = false;                     // as in SampleFeedOptions
  Clock* clock = nullptr;
  MetricSink* metrics = nullptr;
  Reporter* reporter = nullptr;
  SampleWitness* witness = nullptr;                 // may be null
  std::function<void()> on_thread_start = nullptr;  // as in SampleLoaderOptions
  // Asked before each step: whether this worker is to wait. May take a moment itself, in which it waits. Null: never.
  std::function<bool()> cut_off = nullptr;
  // What the muster of this view has found (a view of one: carried.standing). Empty: the run begins.
  std::optional<Standing> standing = std::nullopt;
  TrainingState carried = {};  // from the view before; nothing where the run begins
  // Takes a checkpoint that is made in passing, from the training thread; the network holds the replica. Empty: nobody wants it.
  std::function<void(const TrainingState&)> save = nullptr;
  // Asked before the view is left for a checkpoint, where the method can do without some members: whether all have come so far. If
  // not, training goes on without that checkpoint. May wait; its error ends Run(). Empty: they have.
  std::function<absl::StatusOr<bool>()> all_have_come = nullptr;
};

class Trainer {
 public:
  virtual ~Trainer() = default;

  // kInvalidArgument: the job cannot run on so many workers or samples; the message says what to
  // change.
  static absl::StatusOr<std::unique_ptr<Trainer>> Make(TrainerContext context);

  virtual const TrainingPlan& plan() const = 0;

  // Once. Errors carry the step. After Stop() the status given to it comes back within a step.
  // A newcomer (carried.standing has no model) first gets the model from the others.
  virtual absl::StatusOr<TrainingResult> Run() = 0;

  // Ends Run() with `why` (not OK). Idempotent: the first reason counts.
  virtual void Stop(absl::Status why) = 0;

  // The job goes on in another view: ends Run() with kAborted between two steps, and at once where the method waits for all
  // workers. From any thread; idempotent; only leaves a note. When all steps are done Run() ends as it would have, unless it waits
  // for others.
  virtual void LeaveView() = 0;
  // This process is about to end: as LeaveView, and evaluations are broken off as well.
  virtual void Suspend() = 0;
  // After Run() has failed: whether the job can go on in another view, because of LeaveView(), because a peer is missing that
  // the method cannot do without, or (kInternal) because this replica is of no use any more, and others may have a better one: then the
  // state has no model. False after Stop().
  virtual bool left_view() const = 0;
  // Whether it has left because a checkpoint is due (checkpoint_due.h) for which the members meet: they go on in the same view.
  virtual bool at_checkpoint() const = 0;
  // Once, where left_view(). Of the trainer only the destructor may be called afterwards.
  virtual TrainingState TakeState() = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_TRAINER_H_
