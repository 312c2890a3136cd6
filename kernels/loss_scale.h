// SPDX-License-Identifier: Apache-2.0
//
// The scale of the loss for training in fp16, whose smallest numbers most gradients are below: the gradient of the loss is
// multiplied by it, gradients of parameters are divided by it. It lies in memory of the device, which reads and changes it
// in its own order of work, so that no step waits for it (worker/README.md#loss-scaling).
// The rule is that of PyTorch's torch.amp.GradScaler.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_LOSS_SCALE_H_
#define GOSSIPGRAD_KERNELS_LOSS_SCALE_H_

#include <cstdint>

#include "kernels/host_device.h"

namespace gg {

struct LossScaleRule {
  float growth = 2;         // factor after `interval` steps without an overflow
  float backoff = 0.5f;     // factor after a step with one
  int32_t interval = 2000;  // steps
};

struct LossScale {
  float scale = 65536;
  int32_t good_steps = 0;     // since the scale has changed or a gradient overflowed
  int32_t overflow = 0;       // 1: a gradient of this step was Inf or NaN
  int32_t overflow_here = 0;  // 1: one of the vector that is being unscaled
  int32_t lost_steps = 0;     // with an overflow, from the start
  int32_t lost_in_a_row = 0;  // of those, the last ones without another step between them
};

// 0 for Inf and NaN.
GG_HOST_DEVICE inline bool IsFinite(float x) {
  return x - x == 0;
}

// The step is over: the scale of the next one.
GG_HOST_DEVICE inline void NextStep(const LossScaleRule& rule, LossScale& s) {
  if (s.overflow != 0) {
    s.scale *= rule.backoff;
    s.good_steps = 0;
    ++s.lost_steps;
    ++s.lost_in_a_row;
  } else {
    s.lost_in_a_row = 0;
    if (++s.good_steps == rule.interval) {
      const float grown = s.scale * rule.growth;
      if (IsFinite(grown)) s.scale = grown;
      s.good_steps = 0;
    }
  }
  s.overflow = 0;
}

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_LOSS_SCALE_H_
