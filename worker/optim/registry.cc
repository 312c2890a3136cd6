// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/spec/validate.h"
#include "core/status.h"
#include "worker/optim/rules.h"

namespace gg {
namespace {

struct Known {
  absl::string_view name;
  MakeRule make;
  OptimizerStateKind state;
};
constexpr Known kRules[] = {
    {"sgd", MakeSgd, OptimizerStateKind::kMomentumTimesRate},
    {"sgd-pytorch", MakeSgdPyTorch, OptimizerStateKind::kMomentum},
    {"adam", MakeAdam, OptimizerStateKind::kMoments},
    {"adamw", MakeAdamW, OptimizerStateKind::kMoments},
    {"lars", MakeLars, OptimizerStateKind::kMomentumTimesRate},
    {"lamb", MakeLamb, OptimizerStateKind::kMoments},
};

// Of what Validate says of a job, the part about its optimizer.
absl::Status Check(const OptimizerSpec& spec) {
  JobSpec job;
  job.optimizer = spec;
  std::vector<FieldError> errors;
  for (FieldError& error : Validate(job)) {
    if (absl::StartsWith(error.path, "spec.optimizer.")) errors.push_back(std::move(error));
  }
  return ToStatus(errors);
}

}  // namespace

OptimizerStateKind StateKindOf(absl::string_view name) {
  for (const Known& known : kRules) {
    if (known.name == name) return known.state;
  }
  return OptimizerStateKind::kMomentum;
}

absl::StatusOr<std::unique_ptr<Optimizer>> MakeOptimizer(const OptimizerSpec& spec, Device& device,
                                                         Stream& stream, ParamArena& arena,
                                                         OptimizerOptions options) {
  GG_RETURN_IF_ERROR(Check(spec));
  std::unique_ptr<Buffer> gate;
  if (options.skip_zero_gradients) {
    GG_ASSIGN_OR_RETURN(gate, device.Allocate(sizeof(float)));
  }
  GG_ASSIGN_OR_RETURN(std::vector<ParamRange> ranges, RangesOfParameters(spec, arena));
  for (const Known& known : kRules) {
    if (known.name != spec.name) continue;
    return known.make({.spec = spec,
                       .device = &device,
                       .stream = &stream,
                       .arena = &arena,
                       .ranges = std::move(ranges),
                       .gate = std::move(gate),
                       .keep_state = options.keep_state,
                       .workers = options.workers});
  }
  return absl::InternalError(absl::StrCat("no rule for optimizer '", spec.name, "'"));
}

}  // namespace gg
