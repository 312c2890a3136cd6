// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange/defaults.h"

#include <utility>

#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

// Scripts take one rule at every size, so that a small trial runs what a large job runs.
constexpr int64_t kMinScriptWorkers = 2;
constexpr int64_t kMinBuiltInWorkers = 8;
constexpr int64_t kMinWorkersWithTwoPartners = 5;

// LAMB has no correction that would keep a partner's first moment from making huge steps, and the
// rule has not been measured with LARS.
bool SuitsOptimizer(const JobSpec& spec) {
  return spec.runs_script() || (spec.optimizer.name != "lars" && spec.optimizer.name != "lamb");
}

}  // namespace

ExchangeTuning DefaultTuning(const JobSpec& spec, int64_t workers) {
  const ExchangeSpec& exchange = spec.exchange;
  const int64_t min_workers = spec.runs_script() ? kMinScriptWorkers : kMinBuiltInWorkers;
  if (workers < min_workers || !IsTunable(spec) || !SuitsOptimizer(spec)) return {};
  const ExchangePlan plan = PlanOf(exchange, workers);
  const bool keeps_weights = plan.payload == Payload::kWeights && IsFixed(exchange, "payload");
  const bool keeps_late = exchange.overlap == "step" && IsFixed(exchange, "overlap");
  // Only fresh partners get both moments. A first moment without its second spoils rare rows.
  if (!plan.may_stream || plan.streams || keeps_weights || keeps_late) return {};

  ExchangeTuning defaults = {.payload = "weights-momentum"};
  if (exchange.encoding == "fp32" && !IsFixed(exchange, "encoding")) defaults.encoding = "int8";
  if (exchange.overlap == "step") defaults.overlap = "layerwise";
  // The tuner could not take a second partner back from a job that fixes its overlap.
  if (exchange.partners == 0 && !IsFixed(exchange, "overlap"))
    defaults.partners = workers >= kMinWorkersWithTwoPartners ? 2 : 1;
  return defaults;
}

ExchangeTuning WithDefaults(ExchangeTuning tuning, const ExchangeTuning& defaults) {
  // A smaller view, which had no defaults, may have handed such a tuning on.
  const bool is_late = tuning.overlap == "step" || tuning.fragments > 1 || tuning.period > 1;
  if (is_late || !tuning.payload.empty() || !tuning.algorithm.empty()) return tuning;
  tuning.payload = defaults.payload;
  if (tuning.encoding.empty()) tuning.encoding = defaults.encoding;
  if (tuning.overlap.empty()) tuning.overlap = defaults.overlap;
  if (tuning.partners == 0) tuning.partners = defaults.partners;
  return tuning;
}

JobSpec TunedForView(JobSpec spec, const ExchangeTuning& tuning, int64_t workers,
                     bool all_mix_momentum) {
  if (all_mix_momentum) {
    const ExchangeTuning defaults = DefaultTuning(spec, workers);
    return Tuned(std::move(spec), WithDefaults(tuning, defaults));
  }
  if (spec.runs_script() && spec.exchange.payload == "weights-momentum") {
    spec.exchange.payload = "weights";
  }
  return Tuned(std::move(spec), tuning);
}

}  // namespace gg
