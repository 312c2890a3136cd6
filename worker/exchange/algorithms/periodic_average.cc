// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/periodic_average.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/exchange/algorithms/local_steps.h"

namespace gg {
namespace {

class PeriodicAverage final : public LocalSteps {
 public:
  using LocalSteps::LocalSteps;

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    if (EndsPeriod(step)) GG_RETURN_IF_ERROR(Average());
    return Finish(step);
  }
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakePeriodicAverage(ExchangeContext context) {
  ParamArena& arena = *context.arena;
  std::vector<Flat> parts = {arena.weights()};
  for (int i = 0; i < arena.state_count(); ++i) parts.push_back(arena.state(i));
  parts.push_back(arena.buffers());
  if (arena.state_count() > 1 && context.spec.encoding != "fp32") {
    return absl::InvalidArgumentError(absl::StrCat(
        "exchange.algorithm periodic-average also averages second moments, which lose too much "
        "precision in ",
        context.spec.encoding, ": use exchange.encoding fp32, or algorithm local-sgd"));
  }
  auto strategy = std::make_unique<PeriodicAverage>(std::move(context), std::move(parts));
  GG_RETURN_IF_ERROR(strategy->Build());
  return strategy;
}

}  // namespace gg
