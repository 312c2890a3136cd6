// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/updater.h"

#include <algorithm>

#include "core/status.h"
#include "worker/train/checkpoint_due.h"
#include "worker/train/explosion.h"

namespace gg {

absl::StatusOr<std::unique_ptr<Updater>> Updater::Create(UpdaterParts parts) {
  std::unique_ptr<Updater> updater(new Updater(std::move(parts)));
  GG_RETURN_IF_ERROR(updater->Build());
  return updater;
}

Updater::~Updater() {
  if (scaler_ != nullptr || loss_factor_ != nullptr) parts_.network->ScaleLoss(nullptr);
}

absl::Status Updater::Build() {
  const JobSpec& spec = parts_.spec;
  Device& device = *parts_.device;
  Network& network = *parts_.network;
  GG_RETURN_IF_ERROR(NoteStartPeaks(device, *parts_.stream, network.arena()));
  const bool scaled = spec.train.precision == "fp16";
  GG_ASSIGN_OR_RETURN(optimizer_,
                      MakeOptimizer(spec.optimizer, device, *parts_.stream, network.arena(),
                                    {.skip_zero_gradients = scaled,
                                     .keep_state = parts_.keep_state,
                                     .workers = parts_.workers_to_match}));
  // Only this policy goes by steps, of which smaller batches take more.
  if (learning_rate_.policy == "inverse") learning_rate_.gamma *= parts_.fullness;
  GG_RETURN_IF_ERROR(BuildClip());
  if (scaled) GG_RETURN_IF_ERROR(BuildScaler());
  if (parts_.gradient_weight == 1) return absl::OkStatus();
  // The backward pass applies the weight at no cost, since it begins with a scaled loss.
  GG_ASSIGN_OR_RETURN(loss_factor_, device.Allocate(sizeof(float)));
  network.ScaleLoss(loss_factor_->floats().data());
  return WeighLoss();
}

absl::Status Updater::BuildClip() {
  OptimizerSpec spec = parts_.spec.optimizer;
  if (spec.clip_norm <= 0 && spec.clip_value <= 0) return absl::OkStatus();
  // The gradient comes weighted. With bounds weighted alike, that is as if it were clipped first.
  spec.clip_norm *= parts_.gradient_weight;
  spec.clip_value *= parts_.gradient_weight;
  Network& network = *parts_.network;
  GG_ASSIGN_OR_RETURN(const auto ranges, RangesOfParameters(spec, network.arena()));
  clip_ = std::make_unique<GradientClip>(spec, *parts_.device, network.stream(), network.arena(),
                                         Joined(ranges));
  return absl::OkStatus();
}

absl::Status Updater::BuildScaler() {
  const JobSpec& spec = parts_.spec;
  Network& network = *parts_.network;
  LossScalerOptions scaling = LossScalingOf(spec, parts_.size);
  // A scale that the job fixes wins over that of a checkpoint.
  if (parts_.loss_scale > 0 && spec.train.loss_scale == 0) scaling.initial = parts_.loss_scale;
  GG_ASSIGN_OR_RETURN(
      scaler_, LossScaler::Create(scaling, *parts_.device, network.stream(), network.arena()));
  network.ScaleLoss(scaler_->scale());
  return absl::OkStatus();
}

absl::Status Updater::WeighLoss() {
  Device& device = *parts_.device;
  Stream& stream = parts_.network->stream();
  const auto weight = static_cast<float>(parts_.gradient_weight);
  const Flat factor = loss_factor_->floats().first(1);
  if (scaler_ == nullptr) return device.Fill(stream, weight, factor);
  return device.Axpby(stream, weight, ConstFlat(scaler_->scale(), 1), 0, factor);
}

void Updater::Serve(ExchangeContext& exchange) {
  exchange.update = [this](BlockIndex block, uint64_t step) {
    const PhaseTimer::Scope scope(*parts_.phases, Phase::kOptimizer);
    const BlockInfo& b = parts_.network->arena().block(block);
    return norms_.Watch(parts_.numbers->PositionOf(step), b.offset, b.count, [&] {
      return optimizer_->Update(block, UpdatesBefore(step), RateOf(step));
    });
  };
  exchange.update_range = [this](size_t offset, size_t count, uint64_t step) {
    const PhaseTimer::Scope scope(*parts_.phases, Phase::kOptimizer);
    return norms_.Watch(parts_.numbers->PositionOf(step), offset, count, [&] {
      return optimizer_->UpdateRange(offset, count, UpdatesBefore(step), RateOf(step));
    });
  };
  exchange.set_noise_share = [this](double share) { optimizer_->SetNoiseShare(share); };
  if (!optimizer_->LooksAhead()) return;
  exchange.take_back_look_ahead = [this](size_t offset, uint64_t step, Flat point) {
    return optimizer_->TakeBackLookAhead(offset, RateOf(step), point);
  };
}

absl::Status Updater::AfterStep(uint64_t position) {
  GG_RETURN_IF_ERROR(norms_.AfterStep(position));
  if (scaler_ != nullptr && loss_factor_ != nullptr) GG_RETURN_IF_ERROR(WeighLoss());
  // The host waits for the device in the steps of the norms anyway.
  const bool due = position % kNormsEvery == 0 || position + 1 == parts_.plan.total_steps ||
                   CheckpointDue(parts_.spec.checkpoint, parts_.plan, position + 1);
  return due ? CheckWeights() : absl::OkStatus();
}

absl::Status Updater::CheckWeights() {
  absl::Status checked = CheckNotExploded(*parts_.device, *parts_.stream, parts_.network->arena());
  if (IsDiverged(checked)) parts_.metrics->Add(CounterId::kNonFinite, 1, "weights");
  return checked;
}

double Updater::RateAt(uint64_t position) const {
  return LearningRate(learning_rate_, position, parts_.plan.steps_per_epoch,
                      parts_.plan.total_steps, parts_.size * parts_.fullness);
}

uint64_t Updater::UpdatesBefore(uint64_t step) const {
  const uint64_t before = parts_.updates + step;
  // Of several workers each has lost other steps, and what they compute alike must stay alike.
  if (scaler_ == nullptr || parts_.size > 1) return before;
  return before - std::min(before, static_cast<uint64_t>(scaler_->seen().lost_steps));
}

}  // namespace gg
