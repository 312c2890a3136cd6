// SPDX-License-Identifier: Apache-2.0
//
// The metrics that every workload counts after a step.
// Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_TRAIN_STEP_METRICS_H_
#define GOSSIPGRAD_WORKER_TRAIN_STEP_METRICS_H_

#include <array>
#include <cstddef>
#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "core/metrics/sink.h"
#include "worker/train/phase_timer.h"

namespace gg {

class StepMetrics {
 public:
  // Both must outlive this. What `phases` holds already was counted in an earlier view.
  StepMetrics(MetricSink& metrics, const PhaseTimer& phases)
      : metrics_(metrics), phases_(phases), counted_ring_wait_(phases.ring_wait()) {
    for (const Phase phase : kAllPhases) counted_[static_cast<size_t>(phase)] = phases.total(phase);
  }

  void Count(size_t samples, std::optional<double> loss, absl::Duration took) {
    for (const Phase phase : kAllPhases) {
      const double seconds = Advance(counted_[static_cast<size_t>(phase)], phases_.total(phase));
      metrics_.Add(CounterId::kStepPhaseSeconds, seconds, PhaseName(phase));
    }
    metrics_.Add(CounterId::kRingWaitSeconds, Advance(counted_ring_wait_, phases_.ring_wait()));
    metrics_.Add(CounterId::kSteps, 1);
    metrics_.Add(CounterId::kSamples, static_cast<double>(samples));
    if (loss.has_value()) metrics_.Set(GaugeId::kLoss, *loss);
    metrics_.Observe(HistogramId::kStepDuration, absl::ToDoubleSeconds(took));
  }

 private:
  static double Advance(absl::Duration& counted, absl::Duration total) {
    return absl::ToDoubleSeconds(total - std::exchange(counted, total));
  }

  MetricSink& metrics_;
  const PhaseTimer& phases_;
  std::array<absl::Duration, kPhaseCount> counted_{};
  absl::Duration counted_ring_wait_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_STEP_METRICS_H_
