// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/average/outer_optimizer.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg {

absl::Status OuterOptimizer::Begin() {
  if (!enabled()) return absl::OkStatus();
  const std::string& name = context_.spec.outer_optimizer;
  if (name != "nesterov" && name != "heavy-ball") {
    return absl::InvalidArgumentError(absl::StrCat("unknown exchange outer_optimizer '", name,
                                                   "': use one of none, nesterov, heavy-ball"));
  }
  ParamArena& arena = *context_.arena;
  if (arena.has_outer_state()) return absl::OkStatus();
  GG_RETURN_IF_ERROR(Annotate(arena.AllocateOuterState(*context_.device),
                              "the outer optimizer needs two more copies of the weights"));
  return context_.device->Copy(*context_.stream, arena.weights(), arena.slow_weights());
}

absl::Status OuterOptimizer::Step(Fragment fragment, absl::FunctionRef<absl::Status()> stepped) {
  if (!enabled()) return absl::OkStatus();
  ParamArena& arena = *context_.arena;
  if (!arena.has_outer_state()) {
    return absl::FailedPreconditionError(
        absl::StrCat("exchange.algorithm ", context_.spec.algorithm,
                     " takes no outer steps: use local-sgd or gossip-grad"));
  }
  Device& device = *context_.device;
  Stream& stream = *context_.stream;
  const Flat x = fragment.Of(arena.weights());
  const Flat y = fragment.Of(arena.slow_weights());
  const Flat u = fragment.Of(arena.outer_momentum());
  const auto r = static_cast<float>(context_.spec.outer_learning_rate);
  const auto b = static_cast<float>(context_.spec.outer_momentum);
  resting_.Save(fragment);
  GG_RETURN_IF_ERROR(device.Axpby(stream, 1, y, -1, x));  // x holds d until the end
  GG_RETURN_IF_ERROR(device.Axpby(stream, 1, x, b, u));
  const bool nesterov = context_.spec.outer_optimizer == "nesterov";
  if (nesterov) GG_RETURN_IF_ERROR(device.Axpby(stream, b, u, 1, x));
  GG_RETURN_IF_ERROR(device.Axpby(stream, -r, nesterov ? x : u, 1, y));
  GG_RETURN_IF_ERROR(device.Copy(stream, y, x));
  GG_RETURN_IF_ERROR(stepped());
  resting_.Restore(fragment);
  return absl::OkStatus();
}

}  // namespace gg
