// SPDX-License-Identifier: Apache-2.0
#include "worker/train/progress_meter.h"

#include <algorithm>
#include <utility>

namespace gg {
namespace {

constexpr absl::Duration kInterval = absl::Milliseconds(200);
constexpr double kSmoothing = 0.3;  // weight of the newest rate

}  // namespace

void ProgressMeter::Begin(const PhaseTimer& phases) {
  measured_wall_ = phases.wall() - phases.between_steps();
  measured_wait_ = phases.total(Phase::kCommWait) - phases.between_steps();
  measured_data_ = phases.total(Phase::kData);
  measured_loading_ = phases.loading();
  if (paused_) measured_pause_ = paused_();
  if (core_wait_) measured_core_wait_ = core_wait_();
}

void ProgressMeter::MeasureSteps(const PhaseTimer& phases) {
  const auto since = [](absl::Duration& measured, absl::Duration now) {
    return absl::ToDoubleSeconds(now - std::exchange(measured, now));
  };
  // The tuner compares these with the messages of a step.
  const absl::Duration between = phases.between_steps();
  const double wall = since(measured_wall_, phases.wall() - between) / steps_;
  progress_.step_wait_seconds =
      since(measured_wait_, phases.total(Phase::kCommWait) - between) / steps_;
  progress_.step_data_seconds = since(measured_data_, phases.total(Phase::kData)) / steps_;
  // A process that is stopped while it waits is slow itself.
  const double paused = paused_ ? since(measured_pause_, paused_()) / steps_ : 0;
  progress_.step_wait_seconds = std::clamp(wall - paused, 0.0, progress_.step_wait_seconds);
  // A loader works on while its worker waits. Without that wait, the step would wait for it.
  const double loading = since(measured_loading_, phases.loading()) / steps_;
  const double hidden =
      std::clamp(loading - (wall - progress_.step_wait_seconds), 0.0, progress_.step_wait_seconds);
  progress_.step_wait_seconds -= hidden;
  progress_.step_data_seconds += hidden;
  progress_.step_seconds = wall - progress_.step_wait_seconds;
  if (core_wait_) {
    // The kernel counts a pause by the CPU quota as a wait for a core.
    const double contended = since(measured_core_wait_, core_wait_()) / steps_ - paused;
    progress_.step_uncontended_seconds =
        std::max(0.0, progress_.step_seconds - std::max(0.0, contended));
  }
  progress_.measured_steps = any_ ? steps_ : 0;
  view_steps_ += std::exchange(steps_, 0);
  if (wall <= 0) return;
  // Spread over all steps, since the smoothing would forget a round's end within a second.
  const double between_share = absl::ToDoubleSeconds(between) / static_cast<double>(view_steps_);
  const double newest = static_cast<double>(batch_size_) / (wall + between_share);
  double& smooth = progress_.samples_per_second;
  smooth = any_ ? smooth + kSmoothing * (newest - smooth) : newest;
}

void ProgressMeter::NoteMeeting(uint64_t step, const Meeting& met) {
  progress_.partners = met.partners;
  std::optional<Pairing>& pairing = progress_.pairing;
  // Rounds that were passed over begin another row.
  if (pairing.has_value() && met.round - pairing->round == step - pairing->first_step) return;
  pairing = Pairing{.seed = seed_, .first_step = step, .round = met.round};
}

void ProgressMeter::AfterStep(uint64_t finished, double epoch, double loss, double rate,
                              const ExchangeStats& totals, double partner_distance,
                              const PhaseTimer& phases) {
  progress_.step = finished;
  progress_.epoch = epoch;
  progress_.loss = loss;
  progress_.learning_rate = rate;
  progress_.skipped_exchanges = totals.exchanges_skipped;
  if (partner_distance >= 0) progress_.partner_distance = partner_distance;
  progress_.staleness_steps = totals.staleness_steps;
  if (totals.met.has_value()) NoteMeeting(finished - 1, *totals.met);

  ++steps_;
  const absl::Time now = clock_.Now();
  if (any_ && now - reported_at_ < kInterval && finished != last_step_) return;
  const absl::Duration wall = phases.wall();
  if (wall > absl::ZeroDuration()) {
    progress_.comm_wait_ratio = absl::FDivDuration(phases.total(Phase::kCommWait), wall);
    progress_.ring_wait_ratio = absl::FDivDuration(phases.ring_wait(), wall);
  }
  progress_.evaluation_ratio = phases.evaluation_ratio();
  MeasureSteps(phases);
  any_ = true;
  reported_at_ = now;
  if (logged_ != nullptr) progress_.logged = *logged_;
  reporter_.OnProgress(progress_);
}

void ProgressMeter::Completing(const PhaseTimer& phases) {
  progress_.evaluation_ratio = phases.evaluation_ratio();
  progress_.completing = true;
  reporter_.OnProgress(progress_);
}

}  // namespace gg
