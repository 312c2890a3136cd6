// SPDX-License-Identifier: Apache-2.0
//
// Activations that are computed on the way, in the loops of this folder. NaN passes through all of them.
// Thread-safety: values; pure functions.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_ENDING_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_ENDING_H_

#include <cstdint>

#include "kernels/onednn/ops/rows/exponential.h"
#include "kernels/reference/ops/functions.h"

namespace gg::onednn {

// y = f(z). Of zero all of them make zero, so that what fills up a layout stays as it is.
struct Ending {
  enum Kind { kNone, kRelu, kClip, kHardSwish, kSilu } kind = kNone;
  float low = 0, high = 0;  // of kClip, low <= 0 <= high

  // What f'(z) follows from: y, or z itself.
  bool reads_output() const { return kind == kRelu; }
  bool reads_input() const { return kind == kClip || kind == kHardSwish || kind == kSilu; }
};

namespace ending {

using reference::Reads;

// Value is f(z) and Back dy f'(v), written without branches, so that vectors can do it. v is z, of ReLU also y.
struct Same {
  static constexpr Reads kReads = Reads::kNothing;
  float Value(float z) const { return z; }
  float Back(float dy, float) const { return dy; }
};
struct Rectified {
  static constexpr Reads kReads = Reads::kOutput;
  float Value(float z) const { return z < 0.0f ? 0.0f : z; }
  float Back(float dy, float v) const { return v <= 0.0f ? 0.0f : dy; }
};
struct Clipped {
  static constexpr Reads kReads = Reads::kInput;
  float low, high;
  float Value(float z) const {
    const float above = z < low ? low : z;
    return above > high ? high : above;
  }
  float Back(float dy, float z) const {
    const float above = z <= low ? 0.0f : dy;
    return z >= high ? 0.0f : above;
  }
};
struct HardSwished {
  static constexpr Reads kReads = Reads::kInput;
  float Value(float z) const {
    float gate = z + 3.0f;
    gate = gate < 0.0f ? 0.0f : gate;
    gate = gate > 6.0f ? 6.0f : gate;
    return z * gate * (1.0f / 6);
  }
  float Back(float dy, float z) const {
    float slope = z * (1.0f / 3) + 0.5f;
    slope = z <= -3.0f ? 0.0f : slope;
    slope = z >= 3.0f ? 1.0f : slope;
    return dy * slope;
  }
};
struct Swished {
  static constexpr Reads kReads = Reads::kInput;
  [[gnu::always_inline]] float Value(float z) const { return z * Logistic(z); }
  [[gnu::always_inline]] float Back(float dy, float z) const {
    const float s = Logistic(z);
    return dy * s * (1.0f + z * (1.0f - s));
  }
};

}  // namespace ending

// fn(the function)
template <typename Fn>
void WithFunction(const Ending& f, const Fn& fn) {
  switch (f.kind) {
    case Ending::kNone:
      return fn(ending::Same{});
    case Ending::kRelu:
      return fn(ending::Rectified{});
    case Ending::kClip:
      return fn(ending::Clipped{f.low, f.high});
    case Ending::kHardSwish:
      return fn(ending::HardSwished{});
    case Ending::kSilu:
      return fn(ending::Swished{});
  }
}

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_ENDING_H_
