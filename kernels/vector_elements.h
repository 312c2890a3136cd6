// SPDX-License-Identifier: Apache-2.0
//
// The whole-vector operations of Device (device.h has the formulae), one element at a time: every device computes them with
// these functions and without fused multiply-add, so that weights that were mixed on different devices have the same bits.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_VECTOR_ELEMENTS_H_
#define GOSSIPGRAD_KERNELS_VECTOR_ELEMENTS_H_

#include <cmath>

#include "kernels/device.h"
#include "kernels/host_device.h"

namespace gg::vector_elements {

// Of an update that is not to be made (SgdParams::gate).
GG_HOST_DEVICE inline bool Closed(const float* gate) {
  return gate != nullptr && *gate == 0;
}

GG_HOST_DEVICE inline float Axpby(float a, float x, float b, float y) {
  return a * x + b * y;
}

GG_HOST_DEVICE inline float AddDifference(float a, float x, float s, float y) {
  return y + a * (x - s);
}

// NaN passes, as in the layers: a diverged run must show.
GG_HOST_DEVICE inline float Clamp(float limit, float y) {
  const float low = y < -limit ? -limit : y;
  return low > limit ? limit : low;
}

GG_HOST_DEVICE inline void Sgd(const SgdParams& p, float g, float& w) {
  w -= p.learning_rate * (g + p.weight_decay * w);
}

// The rate is part of v.
GG_HOST_DEVICE inline void Momentum(const SgdParams& p, float g, float& v, float& w) {
  v = p.momentum * v + p.learning_rate * (g + p.weight_decay * w);
  w -= v;
}

GG_HOST_DEVICE inline void Nesterov(const SgdParams& p, float g, float& v, float& w) {
  const float step = p.learning_rate * (g + p.weight_decay * w);
  v = p.momentum * v + step;
  w -= p.momentum * v + step;
}

// The rate is not part of v.
GG_HOST_DEVICE inline void MomentumWithoutRate(const SgdParams& p, float g, float& v, float& w) {
  const float now = p.nesterov ? 1 : 0, kept = p.nesterov ? p.momentum : 1;
  const float d = g + p.weight_decay * w;
  v = p.momentum * v + d;
  w -= p.learning_rate * (now * d + kept * v);
}

// What a step of Adam does not compute for each element again.
struct AdamFactors {
  explicit AdamFactors(const AdamParams& p)
      : keep1(static_cast<float>(p.beta1)),
        add1(static_cast<float>(1 - p.beta1)),
        keep2(static_cast<float>(p.beta2)),
        add2(static_cast<float>((1 - p.beta2) / p.workers)),
        others(static_cast<float>(p.workers - 1)),
        unbiased1(1 - std::pow(p.beta1, static_cast<double>(p.step))),
        root_scale(
            static_cast<float>(1 / std::sqrt(1 - std::pow(p.beta2, static_cast<double>(p.step))))),
        epsilon(static_cast<float>(p.epsilon)),
        coupled(p.decoupled_decay ? 0.0f : static_cast<float>(p.weight_decay)),
        decoupled(p.decoupled_decay ? p.weight_decay : 0.0),
        rate(static_cast<float>(p.learning_rate / unbiased1)),
        // Taken off apart: 1 - rate decay has few bits left of a small decay.
        shrink(static_cast<float>(p.learning_rate * decoupled)),
        scale(static_cast<float>(1 / unbiased1)),
        decay(static_cast<float>(decoupled)) {}

  float keep1, add1, keep2, add2, others;
  double unbiased1;
  float root_scale, epsilon, coupled;
  double decoupled;
  float rate, shrink;  // of Adam
  float scale, decay;  // of AdamDirection
};

GG_HOST_DEVICE inline void AdamMoments(const AdamFactors& f, float g, float w, float& m, float& v) {
  const float d = g + f.coupled * w;
  v = f.keep2 * v + f.add2 * (d * d + f.others * m * m);
  m = f.keep1 * m + f.add1 * d;
}

GG_HOST_DEVICE inline void Adam(const AdamFactors& f, float g, float& m, float& v, float& w) {
  AdamMoments(f, g, w, m, v);
  w -= f.shrink * w + f.rate * m / (std::sqrt(v) * f.root_scale + f.epsilon);
}

GG_HOST_DEVICE inline float AdamDirection(const AdamFactors& f, float g, float w, float& m,
                                          float& v) {
  AdamMoments(f, g, w, m, v);
  return f.scale * m / (std::sqrt(v) * f.root_scale + f.epsilon) + f.decay * w;
}

}  // namespace gg::vector_elements

#endif  // GOSSIPGRAD_KERNELS_VECTOR_ELEMENTS_H_
