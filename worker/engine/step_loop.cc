// SPDX-License-Identifier: Apache-2.0
#include "worker/engine/step_loop.h"

#include <cmath>

#include "absl/strings/str_cat.h"
#include "core/fail_points.h"
#include "core/status.h"

namespace gg {
namespace {

absl::Status CheckFinite(double loss, MetricSink& metrics) {
  if (std::isfinite(loss)) return absl::OkStatus();
  metrics.Add(CounterId::kNonFinite, 1, "loss");
  return DivergedError(absl::StrCat(
      "the training loss is ", loss,
      ": training has diverged; lower spec.learning_rate.base (half of it is a good first try), "
      "add spec.learning_rate.warmup_epochs, or check spec.data.mean and spec.data.stddev"));
}

}  // namespace

StepLoop::StepLoop(const StepLoopParts& parts)
    : parts_(parts), step_metrics_(*parts.metrics, *parts.phases) {}

void StepLoop::Use(BatchSource& source, SampleRing& ring, ExchangeStrategy& exchange) {
  if (parts_.ring != &ring) ring_over_ = false;
  parts_.source = &source;
  parts_.ring = &ring;
  parts_.exchange = &exchange;
}

absl::Status StepLoop::Tolerate(const absl::Status& ring, uint64_t step) {
  if (!absl::IsUnavailable(ring) && !absl::IsDeadlineExceeded(ring)) return ring;
  ring_over_ |= absl::IsUnavailable(ring);
  if (!parts_.is_leaving()) parts_.reporter->OnRingTrouble(step, ring);
  return absl::OkStatus();
}

absl::Status StepLoop::EndEpoch(uint64_t step, absl::Duration evaluation) {
  parts_.exchange->stragglers().MarkIdle();
  if (ring_over_ || step == parts_.total_steps) return absl::OkStatus();
  const auto scope = PhaseTimer::Scope::Ring(*parts_.phases);
  const absl::Status drained = parts_.ring->Drain(parts_.ring_deadline + evaluation);
  ring_late_ = absl::IsDeadlineExceeded(drained);
  if (drained.ok() && parts_.ring->stats().trades_begun > 0) parts_.exchange->stragglers().AllMet();
  return Tolerate(drained, step);
}

absl::StatusOr<StepResult> StepLoop::Step(uint64_t step) {
  BatchSource& source = *parts_.source;
  Network& network = *parts_.network;
  ExchangeStrategy& exchange = *parts_.exchange;
  MetricSink& metrics = *parts_.metrics;
  PhaseTimer& phases = *parts_.phases;
  // The exchange's share of a step is measured apart, wherever it happens.
  const auto exchanging = [&phases](auto call) {
    const auto scope = PhaseTimer::Scope::Exchange(phases);
    return call();
  };
  const auto needed = [&](BlockIndex b) {
    return exchanging([&] { return exchange.BlockNeeded(b); });
  };
  const absl::Time begin = parts_.clock->Now();

  phases.Enter(Phase::kData);
  metrics.Set(GaugeId::kDataQueueDepth, source.QueueDepth());
  GG_ASSIGN_OR_RETURN(const Batch batch, source.Next(step, parts_.batch_deadline));
  metrics.Add(CounterId::kDataStallSeconds, absl::ToDoubleSeconds(parts_.clock->Now() - begin));
  if (parts_.clock == &RealClock()) phases.AddLoading(batch.loading);  // A simulation must repeat.
  const auto commit = [&] {  // nobody reads the store now; what it takes is waiting for a neighbour
    const auto scope = PhaseTimer::Scope::Ring(phases);
    return parts_.ring->Commit();
  };
  GG_RETURN_IF_ERROR(Tolerate(commit(), step));
  if (step + 1 < end_) source.StartNext(step + 1);      // while the network computes
  GG_RETURN_IF_ERROR(parts_.ring->Begin(batch.slots));  // copied into the batch: free to travel
  GG_RETURN_IF_ERROR(exchanging([&] { return exchange.BeginStep(steps_); }));
  phases.Enter(Phase::kForward);
  GG_RETURN_IF_ERROR(FailAt(FailPoint::kStep));
  GG_RETURN_IF_ERROR(FailAt(FailPoint::kSample, std::ssize(batch.labels)));
  GG_ASSIGN_OR_RETURN(const LossResult sum,
                      network.Forward(step, batch.x, Targets(batch.labels, batch.targets), needed));
  const double loss = sum.loss_sum / static_cast<double>(batch.labels.size());
  GG_RETURN_IF_ERROR(CheckFinite(loss, metrics));
  GG_RETURN_IF_ERROR(LookAtScale());
  phases.Enter(Phase::kBackward);
  GG_RETURN_IF_ERROR(Backward());
  GG_ASSIGN_OR_RETURN(const ExchangeStats stats,
                      exchanging([&] { return exchange.EndStep(steps_); }));
  phases.Enter(Phase::kOther);

  ++steps_;
  phases.DivideExchange(stats.waited, stats.mixed);
  step_metrics_.Count(batch.labels.size(), loss, parts_.clock->Now() - begin);
  const auto samples = static_cast<double>(batch.labels.size());
  // Two operations in each of three passes: forward, and back to the inputs and to the parameters.
  metrics.Add(CounterId::kFlops, 6 * samples * static_cast<double>(network.MultiplyAdds()));
  return StepResult{loss, stats, batch.ids, batch.slots};
}

absl::Status StepLoop::Backward() {
  const auto ready = [this](BlockIndex b) {
    const auto scope = PhaseTimer::Scope::Exchange(*parts_.phases);
    return parts_.exchange->GradientReady(b);
  };
  LossScaler* const scaler = parts_.scaler;
  GradientClip* const clip = parts_.clip;
  const bool scaled_whole = scaler != nullptr && scaler->needs_all();
  const bool clipped_whole = clip != nullptr && clip->needs_all();
  held_.clear();
  const auto computed = [&](BlockIndex b) -> absl::Status {
    if (scaler != nullptr) GG_RETURN_IF_ERROR(scaler->Block(b));
    if (clip != nullptr && !scaled_whole) GG_RETURN_IF_ERROR(clip->Block(b));
    if (!scaled_whole && !clipped_whole) return ready(b);
    held_.push_back(b);
    return absl::OkStatus();
  };
  GG_RETURN_IF_ERROR(parts_.network->Backward(computed));
  if (scaled_whole) {
    GG_RETURN_IF_ERROR(scaler->All());
    for (const BlockIndex b : held_) {
      if (clip != nullptr) GG_RETURN_IF_ERROR(clip->Block(b));
    }
  }
  if (clipped_whole) GG_RETURN_IF_ERROR(clip->All());
  for (const BlockIndex b : held_) GG_RETURN_IF_ERROR(ready(b));
  return scaler == nullptr ? absl::OkStatus() : scaler->EndStep();
}

absl::Status StepLoop::LookAtScale() {
  if (parts_.scaler == nullptr) return absl::OkStatus();
  const absl::Status status = parts_.scaler->Look();
  const LossScale& scale = parts_.scaler->seen();
  parts_.metrics->Set(GaugeId::kLossScale, scale.scale);
  if (scale.lost_steps > lost_steps_) {
    parts_.metrics->Add(CounterId::kNonFinite, scale.lost_steps - lost_steps_, "gradients");
    lost_steps_ = scale.lost_steps;
  }
  return status;
}

}  // namespace gg
