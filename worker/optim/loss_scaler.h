// SPDX-License-Identifier: Apache-2.0
//
// Training in fp16: the gradient of the loss is scaled up, and what has overflowed by it never leaves the step
// (worker/README.md#loss-scaling).
// For a step: the network's gradients are scaled by scale(); Block() of each block or
// All() divides by it, before anything else sees them, and makes zeros of what overflowed; EndStep() goes on to the next scale.
// None of these waits for the device.
// Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_OPTIM_LOSS_SCALER_H_
#define GOSSIPGRAD_WORKER_OPTIM_LOSS_SCALER_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "kernels/loss_scale.h"
#include "worker/arena/param_arena.h"

namespace gg {

struct LossScalerOptions {
  float initial = 65536;
  LossScaleRule rule = {};
  // An overflow anywhere takes the whole gradient: nothing of it may be used before All(). False: the block alone.
  bool whole = true;
};

// What a job asks for, where `size` workers train it.
LossScalerOptions LossScalingOf(const JobSpec& spec, int size);

class LossScaler {
 public:
  // The last three must outlive the scaler.
  static absl::StatusOr<std::unique_ptr<LossScaler>> Create(const LossScalerOptions& options,
                                                            Device& device, Stream& stream,
                                                            ParamArena& arena);

  // For Network::ScaleLoss, in memory of the device.
  const float* scale() const { return &state()->scale; }
  bool needs_all() const { return options_.whole; }
  // The gradient of this block has been computed. Nothing where needs_all().
  absl::Status Block(BlockIndex block);
  // Those of all blocks have been. Nothing unless needs_all().
  absl::Status All();
  absl::Status EndStep();

  // After the stream has been waited for: takes over what it knows of the steps before this one. DivergedError: there was an overflow in
  // so many steps in a row that no scale can help.
  absl::Status Look();
  // As of the last Look().
  const LossScale& seen() const { return seen_; }

 private:
  LossScaler(const LossScalerOptions& options, Device& device, Stream& stream, ParamArena& arena)
      : options_(options), device_(device), stream_(stream), arena_(arena) {}
  LossScale* state() const { return static_cast<LossScale*>(state_->data()); }

  const LossScalerOptions options_;
  Device& device_;
  Stream& stream_;
  ParamArena& arena_;
  std::unique_ptr<Buffer> state_;   // a LossScale, the device's
  std::unique_ptr<Buffer> report_;  // a copy of it after each step, which the host may read
  LossScale seen_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_OPTIM_LOSS_SCALER_H_
