// SPDX-License-Identifier: Apache-2.0
#include "worker/train/training_result.h"

#include <cmath>

#include "core/hasher.h"
#include "core/status.h"
#include "kernels/host_view.h"
#include "worker/arena/lazy_device.h"
#include "worker/train/explosion.h"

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
  MirrorSource* const source = MirrorSourceOf(device);
  const size_t floats = source == nullptr ? arena.size() : kMirrorPieceFloats;
  Hasher hash;
  result.squared_parameter_norm = 0;
  for (size_t at = 0; at < arena.size(); at += floats) {
    const ConstFlat piece = arena.weights().subspan(at, floats);
    GG_ASSIGN_OR_RETURN(const double squared, device.SquaredNorm(stream, piece));
    result.squared_parameter_norm += squared;
    GG_ASSIGN_OR_RETURN(const HostView view, HostView::Of(device, stream, piece));
    hash.AddValues(view.values());
    if (source != nullptr) GG_RETURN_IF_ERROR(source->Evict());
  }
  if (!std::isfinite(result.squared_parameter_norm)) {
    metrics.Add(CounterId::kNonFinite, 1, "weights");
    return DivergedError(
        "the final weights are not finite: training has diverged; lower the learning rate");
  }
  GG_RETURN_IF_ERROR(CheckNotExploded(device, stream, arena));
  result.model_checksum = hash.value();
  result.parameter_count = arena.parameter_count();
  return absl::OkStatus();
}

}  // namespace gg
