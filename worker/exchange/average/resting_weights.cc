// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/average/resting_weights.h"

#include <limits>
#include <utility>

#include "worker/arena/lazy_device.h"

namespace gg {

void RestingWeights::BeforeUpdate() {
  ParamArena& arena = *context_.arena;
  // ParamArena::Adopt makes a script's arena so.
  const bool script = arena.block_count() == 1 && arena.block(0).name == "model";
  watching_ = script && arena.has_outer_state() && context_.device->uses_host_memory();
  if (!watching_) return;
  MakeCurrent(*context_.device, arena.weights()).IgnoreError();  // the step fails with it too
  before_.assign(arena.weights().begin(), arena.weights().end());
  left_.resize(arena.size(), std::numeric_limits<float>::quiet_NaN());
  states_.resize(arena.size());
}

void RestingWeights::AfterUpdate() {
  if (!std::exchange(watching_, false)) return;
  ParamArena& arena = *context_.arena;
  MakeCurrent(*context_.device, arena.weights()).IgnoreError();
  const ConstFlat x = arena.weights(), y = arena.slow_weights(), before = before_;
  for (const TensorInfo& t : arena.block(0).tensors) {
    const bool frozen = x.subspan(t.offset, t.count) == before.subspan(t.offset, t.count);
    for (size_t i = t.offset; i < t.offset + t.count; ++i) {
      // One step proves little of a single weight: a row of an embedding skips most steps.
      const bool rests = frozen || x[i] == left_[i];
      const bool zeroed = x[i] == 0 && before[i] == 0 && y[i] != 0;
      states_[i] = zeroed ? State::kZeroed : rests ? State::kResting : State::kMoving;
    }
  }
}

void RestingWeights::Save(Fragment fragment) {
  if (states_.empty()) return;
  const Flat x = context_.arena->weights();
  MakeCurrent(*context_.device, {}, fragment.Of(x)).IgnoreError();  // for Restore too
  for (size_t i = fragment.offset; i < fragment.offset + fragment.count; ++i) {
    left_[i] = states_[i] == State::kZeroed ? 0 : x[i];
  }
}

void RestingWeights::Restore(Fragment fragment) {
  if (states_.empty()) return;
  const Flat x = context_.arena->weights();
  for (size_t i = fragment.offset; i < fragment.offset + fragment.count; ++i) {
    if (std::exchange(states_[i], State::kMoving) != State::kMoving) x[i] = left_[i];
    left_[i] = x[i];
  }
}

}  // namespace gg
