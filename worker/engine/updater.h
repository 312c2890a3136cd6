// SPDX-License-Identifier: Apache-2.0
//
// How a replica is updated in one view: optimizer, learning rate, bounds on the gradient, scale of the loss, and the norms of it all.
// The exchange decides when; it is given the calls.
// Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_ENGINE_UPDATER_H_
#define GOSSIPGRAD_WORKER_ENGINE_UPDATER_H_

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/metrics/sink.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "worker/engine/norm_meter.h"
#include "worker/exchange/exchange.h"
#include "worker/nn/network.h"
#include "worker/optim/gradient_clip.h"
#include "worker/optim/loss_scaler.h"
#include "worker/optim/optimizer.h"
#include "worker/train/phase_timer.h"
#include "worker/train/step_numbers.h"
#include "worker/train/training_plan.h"

namespace gg {

// Borrowed parts must outlive the updater.
struct UpdaterParts {
  JobSpec spec;
  TrainingPlan plan;
  int size = 1;  // workers
  Device* device = nullptr;
  Network* network = nullptr;
  Stream* stream = nullptr;  // of the updates
  MetricSink* metrics = nullptr;
  PhaseTimer* phases = nullptr;
  const StepNumbers* numbers = nullptr;
  // The optimizer's state is that of an earlier view.
  bool keep_state = false;
  uint64_t updates = 0;         // that it has seen before this view
  float loss_scale = 0;         // to begin with, in fp16; 0: the job's
  double workers_to_match = 1;  // as OptimizerOptions::workers
  // Multiplies the clipped gradient, so that each sample counts alike in the mean of all workers.
  double gradient_weight = 1;
  double fullness = 1;  // the samples of a step, relative to those of full batches on all workers
};

class Updater {
 public:
  // Errors of what it is made of.
  static absl::StatusOr<std::unique_ptr<Updater>> Create(UpdaterParts parts);
  ~Updater();

  // Gives the exchange its calls to the optimizer. The updater must outlive it.
  void Serve(ExchangeContext& exchange);

  double RateAt(uint64_t position) const;
  // Once after each step, with its position. Returns a DivergedError if the weights have exploded.
  absl::Status AfterStep(uint64_t position);
  // Looks for such weights at once.
  absl::Status CheckWeights();

  GradientClip* clip() { return clip_.get(); }    // null: gradients are used as they are
  LossScaler* scaler() { return scaler_.get(); }  // null: the loss is not scaled
  float loss_scale() const { return scaler_ == nullptr ? 0 : scaler_->seen().scale; }

 private:
  explicit Updater(UpdaterParts parts)
      : parts_(std::move(parts)),
        norms_(*parts_.device, *parts_.stream, parts_.network->arena(), *parts_.metrics) {}
  absl::Status Build();
  absl::Status BuildClip();
  absl::Status BuildScaler();
  // Before a step, on the model's stream: sets loss_factor_ to the weight times the loss scale.
  absl::Status WeighLoss();
  // Of a step as the exchange counts.
  double RateOf(uint64_t step) const { return RateAt(parts_.numbers->PositionOf(step)); }
  uint64_t UpdatesBefore(uint64_t step) const;

  const UpdaterParts parts_;
  LearningRateSpec learning_rate_ = parts_.spec.learning_rate;
  NormMeter norms_;
  std::unique_ptr<Optimizer> optimizer_;
  std::unique_ptr<LossScaler> scaler_;
  std::unique_ptr<GradientClip> clip_;
  std::unique_ptr<Buffer> loss_factor_;  // one float of the device; null if the weight is 1
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_UPDATER_H_
