// SPDX-License-Identifier: Apache-2.0
//
// The loops of pooling against its definition, in every width and type that this processor can run.
#include "kernels/onednn/base/pool_loops.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "tests/unit/kernels/onednn/typed_values.h"

namespace gg::onednn {
namespace {

using onednn_test::TypedValues;

constexpr float kNotWritten = 768;

PoolPlane::Axis RandomAxis(Rng& rng) {
  const auto below = [&](int64_t n) { return static_cast<int64_t>(rng.Below(n)); };
  PoolPlane::Axis axis = {};
  axis.window = 1 + below(4);
  axis.stride = 1 + below(4);
  axis.in = axis.window + below(7);
  axis.before = below(axis.window);
  axis.behind = below(axis.window);
  // The last window may reach beyond the padding, but begins inside the image.
  const int64_t room = axis.in + axis.before + axis.behind - axis.window + below(axis.stride);
  axis.out = std::min(room, axis.in + axis.before - 1) / axis.stride + 1;
  return axis;
}

// Few values, so that maxima are often equal, and sums exact in bf16.
std::vector<float> RandomValues(Rng& rng, int64_t count) {
  std::vector<float> values(count);
  for (float& value : values) value = static_cast<float>(rng.Below(9)) - 5;
  return values;
}

struct Pooled {
  std::vector<float> y, dx;
};

Pooled ByDefinition(const PoolPlane& p, bool max, int64_t lanes, const std::vector<float>& x,
                    const std::vector<float>& dy) {
  Pooled result = {std::vector<float>(dy.size(), kNotWritten), std::vector<float>(x.size())};
  for (int64_t i = 0; i < std::ssize(x); ++i) result.dx[i] = i % p.pixel < lanes ? 0 : kNotWritten;
  for (int64_t out = 0; out < std::ssize(dy); ++out) {
    if (out % p.pixel >= lanes) continue;
    const int64_t top = out / p.pixel / p.columns.out * p.lines.stride - p.lines.before;
    const int64_t left = out / p.pixel % p.columns.out * p.columns.stride - p.columns.before;
    std::vector<int64_t> taps;
    float count = 0;
    for (int64_t i = top; i < std::min(top + p.lines.window, p.lines.in + p.lines.behind); ++i) {
      const int64_t end = std::min(left + p.columns.window, p.columns.in + p.columns.behind);
      for (int64_t j = left; j < end; ++j) {
        const bool inside = i >= 0 && i < p.lines.in && j >= 0 && j < p.columns.in;
        if (inside) taps.push_back((i * p.columns.in + j) * p.pixel + out % p.pixel);
        if (inside || p.include_pad) ++count;
      }
    }
    if (max) {
      taps = {*std::ranges::max_element(taps, {}, [&](int64_t in) { return x[in]; })};
      count = 1;
      if (p.relu && x[taps[0]] <= 0) taps.clear();
    }
    result.y[out] = 0;
    for (const int64_t in : taps) {
      result.y[out] += x[in] / count;
      result.dx[in] += dy[out] / count;
    }
  }
  return result;
}

void ExpectAllNear(const std::vector<float>& got, const std::vector<float>& want, float bound) {
  for (size_t i = 0; i < want.size(); ++i) ASSERT_NEAR(got[i], want[i], bound) << i;
}

TEST(PoolLoops, AreThoseOfTheDefinitionAndLeaveOtherLanesAlone) {
  for (const PoolLoops& loops : AllPoolLoops()) {
    Rng rng(1, "planes");
    for (int round = 0; round < 400 && !HasFailure(); ++round) {
      SCOPED_TRACE(absl::StrCat("width ", loops.width, ", bf16 ", loops.bfloat16, ", ", round));
      const bool max = loops.bfloat16 || round % 2 == 0;
      const PoolPlane p = {RandomAxis(rng), RandomAxis(rng), loops.width * (1 + round % 3),
                           /*include_pad=*/rng.Below(2) == 0, /*relu=*/rng.Below(2) == 0};
      const int64_t outputs = p.lines.out * p.columns.out;
      TypedValues x(loops.bfloat16, RandomValues(rng, p.lines.in * p.columns.in * p.pixel));
      TypedValues dy(loops.bfloat16, RandomValues(rng, outputs * p.pixel));
      TypedValues y(loops.bfloat16, std::vector<float>(dy.Values().size(), kNotWritten));
      TypedValues dx(loops.bfloat16, std::vector<float>(x.Values().size(), kNotWritten));
      std::vector<uint8_t> winners(outputs * loops.width);
      if (max) {
        loops.max_forward(p, x.data(), y.data(), winners.data());
        loops.max_backward(p, dy.data(), winners.data(), dx.data());
      } else {
        loops.mean_forward(p, x.data(), y.data());
        loops.mean_backward(p, dy.data(), dx.data());
      }
      const Pooled want = ByDefinition(p, max, loops.width, x.Values(), dy.Values());
      ExpectAllNear(y.Values(), want.y, max ? 0 : 1e-5f);
      ExpectAllNear(dx.Values(), want.dx, max ? 0 : 1e-5f);
    }
  }
}

TEST(PoolLoops, NanAtAnyTapIsTheMaximum) {
  constexpr PoolPlane::Axis kAxis = {3, 1, 3, 1, 0, 0};
  for (const PoolLoops& loops : AllPoolLoops()) {
    for (int64_t tap = 0; tap < 9; ++tap) {
      Rng rng(1, "nan");
      std::vector<float> values = RandomValues(rng, 9 * loops.width);
      values[tap * loops.width] = std::numeric_limits<float>::quiet_NaN();
      TypedValues x(loops.bfloat16, values), y(loops.bfloat16, std::vector<float>(loops.width));
      std::vector<uint8_t> winners(loops.width);
      loops.max_forward({kAxis, kAxis, loops.width, false, /*relu=*/true}, x.data(), y.data(),
                        winners.data());
      EXPECT_TRUE(std::isnan(y.Values()[0])) << tap;
      EXPECT_FALSE(std::isnan(y.Values()[1])) << tap;
      EXPECT_EQ(winners[0], tap);
    }
  }
}

}  // namespace
}  // namespace gg::onednn
