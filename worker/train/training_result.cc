// SPDX-License-Identifier: Apache-2.0
#include "worker/train/training_result.h"

#include <xxhash.h>

#include <cmath>

#include "core/status.h"
#include "kernels/host_view.h"

namespace gg {

void FillSums(const PhaseTimer& phases, const ExchangeStats& exchange, const TradeStats& trades,
              TrainingResult& result) {
  result.train_seconds = absl::ToDoubleSeconds(phases.wall());
  result.wait_seconds = absl::ToDoubleSeconds(phases.total(Phase::kCommWait));
  result.ring_wait_seconds = absl::ToDoubleSeconds(phases.ring_wait());
  for (const Phase phase : kAllPhases) {
    result.phase_seconds[std::string(PhaseName(phase))] =
        absl::ToDoubleSeconds(phases.total(phase));
  }
  result.sent_bytes = exchange.bytes_sent;
  result.sent_messages = exchange.messages_sent;
  result.skipped_exchanges = exchange.exchanges_skipped;
  result.trades_late = trades.trades_late;
  result.ring_bytes = trades.bytes_sent;
  result.ring_messages = trades.messages_sent;
}

absl::Status FillModel(Device& device, Stream& stream, ParamArena& arena, MetricSink& metrics,
                       TrainingResult& result) {
  GG_ASSIGN_OR_RETURN(result.squared_parameter_norm, device.SquaredNorm(stream, arena.weights()));
  if (!std::isfinite(result.squared_parameter_norm)) {
    metrics.Add(CounterId::kNonFinite, 1, "weights");
    return absl::InternalError(
        "the final weights are not finite: training has diverged; lower the learning rate");
  }
  GG_ASSIGN_OR_RETURN(const HostView weights, HostView::Of(device, stream, arena.weights()));
  result.model_checksum = WeightsChecksum(weights.values());
  result.parameter_count = arena.parameter_count();
  return absl::OkStatus();
}

uint64_t WeightsChecksum(ConstFlat weights) {
  return XXH3_64bits(weights.data(), weights.size() * sizeof(float));
}

}  // namespace gg
