// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/algorithms/local_sgd.h"

#include <utility>
#include <vector>

#include "core/status.h"
#include "worker/exchange/algorithms/local_steps.h"

namespace gg {
namespace {

class LocalSgd final : public LocalSteps {
 public:
  using LocalSteps::LocalSteps;

  absl::StatusOr<ExchangeStats> EndStep(uint64_t step) override {
    if (step < together_until() || EndsPeriod(step)) GG_RETURN_IF_ERROR(Average());
    return Finish(step);
  }

 private:
  // Post-local SGD: before this step every step is averaged.
  uint64_t together_until() const {
    return static_cast<uint64_t>(context_.spec.local_from_epoch *
                                 static_cast<double>(context_.steps_per_epoch));
  }
};

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeLocalSgd(ExchangeContext context,
                                                               const Payload& payload) {
  if (payload.before_update) {
    return absl::InvalidArgumentError(
        "exchange.algorithm local-sgd averages models: use exchange.payload weights or "
        "weights-momentum");
  }
  std::vector<Flat> parts = payload.PartsOf(*context.arena);
  parts.push_back(context.arena->buffers());
  auto strategy = std::make_unique<LocalSgd>(std::move(context), "local-sgd", std::move(parts));
  GG_RETURN_IF_ERROR(strategy->Build());
  return strategy;
}

}  // namespace gg
