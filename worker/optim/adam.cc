// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <cmath>
#include <utility>

#include "core/status.h"
#include "worker/optim/rules.h"

namespace gg {
namespace {

// Adam (Kingma and Ba, arXiv 1412.6980) and AdamW (Loshchilov and Hutter, arXiv 1711.05101). State:
// the first and the second moment. Every block is updated once in each step, so that the number of
// its updates is that of the step, but for those that were skipped.
class Adam : public ElementwiseRule {
 public:
  Adam(RuleParts parts, bool decoupled_decay)
      : ElementwiseRule(std::move(parts)), decoupled_decay_(decoupled_decay) {}

  void SetNoiseShare(double share) override {
    constexpr double kMaxShare = 0.85;  // Beyond this, the rest is too small to be estimated.
    noise_growth_ = 1 / (1 - std::min(kMaxShare, share));
  }

 private:
  absl::Status Apply(const ParamRange& range, uint64_t step, double rate) override {
    AdamParams params = AdamParamsOf(range, step, rate, decoupled_decay_);
    // A new first moment says nothing of the gradient yet, so its weight grows as it fills.
    if (params.beta1 > 0 && params.beta2 > 0)
      params.workers = std::min(parts_.workers * noise_growth_,
                                std::pow(params.beta1, -static_cast<double>(step)));
    return device().Adam(stream(), params, Gradients(range), State(0, range), State(1, range),
                         Weights(range));
  }

  const bool decoupled_decay_;
  double noise_growth_ = 1;  // Of the gradients' squares. A mean of so many would undo it.
};

absl::StatusOr<std::unique_ptr<Optimizer>> Make(RuleParts parts, bool decoupled_decay) {
  GG_RETURN_IF_ERROR(parts.AllocateState(2));
  return std::make_unique<Adam>(std::move(parts), decoupled_decay);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Optimizer>> MakeAdam(RuleParts parts) {
  return Make(std::move(parts), /*decoupled_decay=*/false);
}

absl::StatusOr<std::unique_ptr<Optimizer>> MakeAdamW(RuleParts parts) {
  return Make(std::move(parts), /*decoupled_decay=*/true);
}

}  // namespace gg
