// SPDX-License-Identifier: Apache-2.0
#include "worker/optim/loss_scaler.h"

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "core/spec/exchange/plan.h"
#include "core/status.h"

namespace gg {
namespace {

// From 2^16 down to 2^-24, where nothing of fp16 overflows that is not infinite without a scale.
constexpr int32_t kMostLostInARow = 40;

}  // namespace

LossScalerOptions LossScalingOf(const JobSpec& spec, int size) {
  LossScalerOptions options;
  if (spec.train.loss_scale > 0) {
    options.initial = static_cast<float>(spec.train.loss_scale);
    options.rule.growth = options.rule.backoff = 1;
  }
  options.whole =
      size == 1 || spec.optimizer.clip_norm > 0 || !PlanOf(spec.exchange).sends_during_backward;
  return options;
}

absl::StatusOr<std::unique_ptr<LossScaler>> LossScaler::Create(const LossScalerOptions& options,
                                                               Device& device, Stream& stream,
                                                               ParamArena& arena) {
  auto scaler = absl::WrapUnique(new LossScaler(options, device, stream, arena));
  scaler->seen_.scale = options.initial;
  GG_ASSIGN_OR_RETURN(scaler->state_, device.Allocate(sizeof(LossScale)));
  GG_ASSIGN_OR_RETURN(scaler->report_, device.AllocateShared(sizeof(LossScale)));
  *static_cast<LossScale*>(scaler->report_->data()) = scaler->seen_;
  GG_RETURN_IF_ERROR(
      device.CopyBytes(stream, scaler->report_->data(), scaler->state_->data(), sizeof(LossScale)));
  return scaler;
}

absl::Status LossScaler::Block(BlockIndex block) {
  if (options_.whole) return absl::OkStatus();
  return device_.Unscale(stream_, state(), arena_.gradients(block));
}

absl::Status LossScaler::All() {
  if (!options_.whole) return absl::OkStatus();
  return device_.Unscale(stream_, state(), arena_.gradients());
}

absl::Status LossScaler::EndStep() {
  GG_RETURN_IF_ERROR(device_.NextLossScale(stream_, options_.rule, state()));
  return device_.CopyBytes(stream_, state(), report_->data(), sizeof(LossScale));
}

absl::Status LossScaler::Look() {
  seen_ = *static_cast<const LossScale*>(report_->data());
  if (seen_.lost_in_a_row < kMostLostInARow) return absl::OkStatus();
  return DivergedError(
      absl::StrCat("gradients were infinite or not a number in ", seen_.lost_in_a_row,
                   " steps in a row, at a loss scale of ", seen_.scale,
                   " too: training has diverged, or the model exceeds the range of fp16; lower "
                   "spec.learning_rate.base, leave spec.train.loss_scale at 0, or use "
                   "spec.train.precision bf16 or fp32"));
}

}  // namespace gg
