// SPDX-License-Identifier: Apache-2.0
//
// Optimizers work block by block, so that the exchange decides when a block is updated; learning
// rates are a pure function of the step.
// Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_OPTIM_OPTIMIZER_H_
#define GOSSIPGRAD_WORKER_OPTIM_OPTIMIZER_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "worker/arena/param_arena.h"

namespace gg {

struct OptimizerOptions {
  // Parameters whose gradient is zero in all its elements stay as they are, and so does their state: LossScaler makes zeros of
  // what overflowed. The device decides it, without a wait, for each parameter or several that are treated alike.
  bool skip_zero_gradients = false;
  // The arena's state is that of an earlier optimizer of the same specification, and goes on. An arena without one gets it.
  bool keep_state = false;
  double workers = 1;  // whose all-reduce adam and adamw match in step size: WorkersToMatch
};

class Optimizer {
 public:
  virtual ~Optimizer() = default;
  // Applies the block's gradient with `rate`, that of the gradient's step. `step` numbers the gradient (from 0), for rules that
  // depend on how many there were before.
  // Frozen parameters (rate factor 0), their state and everything outside the block are untouched.
  // The result depends on the arguments and the arenas
  // alone: updates may come late, and blocks in any order.
  virtual absl::Status Update(BlockIndex block, uint64_t step, double rate) = 0;
  // The same for `count` floats from `offset` of the arenas on. Piece by piece it gives the same
  // bits as block by block, unless pieces of zeros are skipped. kInvalidArgument: the range is not inside the arenas, or the rule needs
  // whole layers.
  virtual absl::Status UpdateRange(size_t offset, size_t count, uint64_t step, double rate) = 0;
  // Says which share of the squares of the next gradients is an encoding's noise. Adam keeps it out
  // of its second moment.
  virtual void SetNoiseShare(double /*share*/) {}
  // Whether the weights in the arena are ahead of the model: with Nesterov's momentum they are the
  // point at which the next gradient is taken.
  virtual bool LooksAhead() const { return false; }
  // `point` holds a copy of the weights from `offset` of the arenas on, last updated with `rate`, and becomes
  // the model that they are ahead of; unchanged where the rule does not look ahead. kInvalidArgument: the
  // range is not inside the arenas.
  virtual absl::Status TakeBackLookAhead(size_t /*offset*/, double /*rate*/, Flat /*point*/) {
    return absl::OkStatus();
  }
};

// What a rule keeps in the arena's state vectors.
enum class OptimizerStateKind : uint8_t {
  kMomentum,           // of gradients
  kMomentumTimesRate,  // of steps, so it depends on the learning rate
  kMoments,            // whose bias correction depends on the number of updates
};
// `name` is a valid OptimizerSpec::name.
OptimizerStateKind StateKindOf(absl::string_view name);

// Gives the arena the state that the rule needs, zeroed unless it is to be kept: before anybody else has views of it.
// kInvalidArgument: what Validate finds in the specification, or patterns that do not fit the names
// of the parameters. The other arguments must outlive the optimizer.
absl::StatusOr<std::unique_ptr<Optimizer>> MakeOptimizer(const OptimizerSpec& spec, Device& device,
                                                         Stream& stream, ParamArena& arena,
                                                         OptimizerOptions options = {});

// The rate of `step` (0-based) when an epoch has `steps_per_epoch` steps and the run `total_steps`,
// on `workers` workers. Formulae, with t = step, T = total_steps, e = t / steps_per_epoch, W =
// warm-up steps, base' = base scaled for the workers and bounded by max_scaled:
//   during warm-up (t < W)   base' * (t + 1) / W, times the policy's factor at t
//   constant 1 | step gamma^floor(e / step_epochs) | multi-step gamma^(number of milestones <= e) |
//   exponential gamma^e | inverse (1 + gamma t)^-power | poly (1 - t/T)^power |
//   cosine floor + (1 - floor) (1 + cos(pi t/T)) / 2
double LearningRate(const LearningRateSpec& spec, uint64_t step, uint64_t steps_per_epoch,
                    uint64_t total_steps, double workers);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_OPTIM_OPTIMIZER_H_
