// SPDX-License-Identifier: Apache-2.0
#include "core/spec/optimizer_rules.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

bool IsPlainSgd(const OptimizerSpec& optimizer) {
  return optimizer.name == "sgd" || optimizer.name == "sgd-pytorch";
}

void CheckMilestones(const LearningRateSpec& rate, std::vector<FieldError>& out) {
  if (rate.policy != "multi-step") return;
  constexpr const char* kPath = "spec.learning_rate.milestones";
  const std::vector<int64_t>& epochs = rate.milestones;
  if (epochs.empty()) {
    out.push_back({kPath, "is required for policy multi-step", "for example [10, 15]"});
  } else if (std::adjacent_find(epochs.begin(), epochs.end(), std::greater_equal<>()) !=
             epochs.end()) {
    out.push_back({kPath, "must be in increasing order", "for example [10, 15]"});
  }
}

}  // namespace

bool HasSecondMoment(const OptimizerSpec& optimizer) {
  return optimizer.name == "adam" || optimizer.name == "adamw" || optimizer.name == "lamb";
}

bool NeedsWholeLayers(const OptimizerSpec& optimizer) {
  return optimizer.name == "lars" || optimizer.name == "lamb";
}

std::vector<FieldError> OptimizerErrors(const JobSpec& spec) {
  std::vector<FieldError> out;
  const ExchangeSpec& exchange = spec.exchange;
  const Algorithm& row = AlgorithmOf(exchange.algorithm);
  if (NeedsWholeLayers(spec.optimizer) && (row.splits_layers || row.shards_optimizer)) {
    out.push_back({"spec.optimizer.name",
                   absl::StrCat(spec.optimizer.name, " needs the norms of whole layers, but with ",
                                exchange.algorithm, " a worker has only a slice of the gradient"),
                   "use exchange algorithm allreduce-layerwise, or another optimizer"});
  }
  for (const auto& [path, limit] :
       {std::pair("spec.optimizer.clip_norm", spec.optimizer.clip_norm),
        std::pair("spec.optimizer.clip_value", spec.optimizer.clip_value)}) {
    if (!row.splits_layers || limit <= 0) continue;
    out.push_back(
        {path, "clips each worker's own gradient, which hybrid never computes for a split layer",
         "use exchange algorithm allreduce-layerwise, or remove it"});
  }
  if (HasSecondMoment(spec.optimizer) && row.sends == Algorithm::Sends::kWholeState &&
      exchange.encoding != "fp32") {
    out.push_back(
        {"spec.exchange.encoding",
         absl::StrCat(row.name, " also averages the second moments of ", spec.optimizer.name,
                      ", which lose too much precision in ", exchange.encoding),
         "use encoding fp32, or algorithm local-sgd, which leaves them local"});
  }
  CheckMilestones(spec.learning_rate, out);
  return out;
}

std::vector<FieldError> OptimizerWarnings(const JobSpec& spec) {
  std::vector<FieldError> out;
  const OptimizerSpec& optimizer = spec.optimizer;
  if (optimizer.nesterov && !IsPlainSgd(optimizer)) {
    out.push_back({"spec.optimizer.nesterov", absl::StrCat("is not used by ", optimizer.name),
                   "use optimizer sgd or sgd-pytorch, or remove nesterov"});
  } else if (optimizer.nesterov && optimizer.momentum == 0) {
    out.push_back({"spec.optimizer.nesterov", "has no effect with momentum 0",
                   "set spec.optimizer.momentum (for example 0.9), or remove nesterov"});
  }
  if (optimizer.clip_norm > 0 && spec.workers.max > 1 &&
      PlanOf(spec.exchange).sends_during_backward) {
    out.push_back({"spec.optimizer.clip_norm",
                   "no layer is sent until the norm of the whole gradient is known, so the "
                   "exchange cannot overlap back-propagation",
                   "use clip_value, or accept longer steps"});
  }
  return out;
}

}  // namespace gg
