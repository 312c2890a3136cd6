// SPDX-License-Identifier: Apache-2.0
//
// One step (worker/README.md#life-of-a-step). Knows interfaces only: which algorithm exchanges,
// over which transport, on which device is decided elsewhere, and nothing here asks. Thread-safety:
// thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_ENGINE_STEP_LOOP_H_
#define GOSSIPGRAD_WORKER_ENGINE_STEP_LOOP_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "core/clock.h"
#include "core/metrics/sink.h"
#include "worker/data/batch_source.h"
#include "worker/exchange/exchange.h"
#include "worker/nn/network.h"
#include "worker/optim/gradient_clip.h"
#include "worker/optim/loss_scaler.h"
#include "worker/trade/sample_ring.h"
#include "worker/train/phase_timer.h"
#include "worker/train/reporter.h"
#include "worker/train/step_metrics.h"

namespace gg {

// All borrowed; they must outlive the loop.
struct StepLoopParts {
  BatchSource* source = nullptr;
  SampleRing* ring = nullptr;
  Network* network = nullptr;
  LossScaler* scaler = nullptr;  // null: the loss is not scaled
  GradientClip* clip = nullptr;  // null: gradients are used as they are
  ExchangeStrategy* exchange = nullptr;
  PhaseTimer* phases = nullptr;
  Clock* clock = nullptr;
  MetricSink* metrics = nullptr;
  Reporter* reporter = nullptr;
  std::function<bool()> is_leaving = [] { return false; };  // As StepperContext::is_leaving.
  uint64_t total_steps = 0;
  uint64_t steps_per_epoch = 1;
  absl::Duration batch_deadline = absl::Seconds(60);  // how long a step waits for its batch
  // How long the end of an epoch waits for a neighbour in the ring that makes no progress.
  absl::Duration ring_deadline = absl::Seconds(5);
};

struct StepResult {
  double loss = 0;  // mean over the batch
  ExchangeStats exchange;
  absl::Span<const SampleId> samples;  // of the batch; valid until the next step
  absl::Span<const int64_t> slots;     // where they lay; likewise
};

class StepLoop {
 public:
  explicit StepLoop(const StepLoopParts& parts);

  // Between two epochs: what the next steps work with.
  void Use(BatchSource& source, SampleRing& ring, ExchangeStrategy& exchange);
  // Before the first Step of an epoch: begins to assemble the batch of `step`. The batches up to the
  // epoch's end follow.
  void BeginEpoch(uint64_t step) {
    const uint64_t end = (step / parts_.steps_per_epoch + 1) * parts_.steps_per_epoch;
    end_ = std::min(end, parts_.total_steps);
    parts_.source->StartNext(step);
  }

  // After the last step of an epoch, where `step` follows: completes its trades, so that the next epoch
  // reads every sample of the job once. Workers that are behind make their steps good meanwhile, so
  // that all go on together. A ring that is late is reported; its samples may then be read twice, or
  // by nobody, in the next epoch. After the last step of all the ring is left to its owner.
  // `evaluation`: how long a worker that is an epoch behind may be busy with the evaluation.
  absl::Status EndEpoch(uint64_t step, absl::Duration evaluation = absl::ZeroDuration());

  // Whether a neighbour in the ring is gone.
  bool ring_over() const { return ring_over_; }
  // Whether it has not come round in time, at the last end of an epoch that waited for it.
  bool ring_late() const { return ring_late_; }

  // One step; `step` is its position, and the exchange is told how many there have been in this loop,
  // which is another number where a view begins in the middle of a run. After an error the loop is over.
  // DivergedError: the loss is not finite, or gradients in fp16 are not at any scale; nothing of that step has reached the exchange.
  absl::StatusOr<StepResult> Step(uint64_t step);

  // A neighbour that is late or gone costs the ring and not the job: the result is OK, and it is
  // reported unless the view is ending. Any other error of the ring is returned.
  absl::Status Tolerate(const absl::Status& ring, uint64_t step);

 private:
  StepLoopParts parts_;
  // Makes the step's gradient, block by block, and gives it to the exchange.
  absl::Status Backward();
  // The stream has just been waited for: what the device did with the scale of the loss.
  absl::Status LookAtScale();

  uint64_t steps_ = 0;  // done
  uint64_t end_ = 0;    // the position after this epoch's last step
  bool ring_over_ = false;
  bool ring_late_ = false;
  std::vector<BlockIndex> held_;  // blocks that wait for the whole gradient
  int32_t lost_steps_ = 0;        // by overflow, that the metrics hold already
  StepMetrics step_metrics_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_STEP_LOOP_H_
