// SPDX-License-Identifier: Apache-2.0
//
// Winograd's passes against the definition of a convolution in double precision: with the vectors that this processor has, and with those
// of 16 floats in plain instructions, so that the loops for AVX-512 are tried on every machine.
#include "kernels/onednn/base/winograd.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <ostream>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/onednn/base/winograd_matrices.h"

namespace gg::onednn {
namespace {

#define GG_VECTORS
constexpr int kWidth = 16;
#include "kernels/onednn/base/winograd_loops.inc"

constexpr WinogradLoops kPlainLoops[] = {MakeWinogradLoops<3>(), MakeWinogradLoops<5>()};
constexpr float kNan = std::numeric_limits<float>::quiet_NaN();

using Floats = std::vector<float>;
using Doubles = std::vector<double>;

struct Case {
  const char* name;
  int64_t taps;
  WinogradShape shape;
};

void PrintTo(const Case& c, std::ostream* out) {
  *out << c.name;
}

// Dense: images are (N, C, H, W).
struct Tensors {
  Doubles x, w, b, y;
};

Tensors ZerosFor(const Case& c) {
  const auto& [batch, x, y, top, left] = c.shape;
  return {Doubles(batch * x.channels * x.height * x.width),
          Doubles(y.channels * x.channels * c.taps * c.taps), Doubles(y.channels),
          Doubles(batch * y.channels * y.height * y.width)};
}

// Of x, w, b and the gradient of y: their gradients, and y.
Tensors ByDefinition(const Case& c, const Tensors& given) {
  const auto& [batch, x, y, top, left] = c.shape;
  Tensors result = ZerosFor(c);
  for (int64_t out = 0; out < std::ssize(given.y); ++out) {
    const int64_t plane = out / (y.height * y.width), o = plane % y.channels;
    result.y[out] = given.b[o];
    result.b[o] += given.y[out];
    for (int64_t tap = 0; tap < c.taps * c.taps; ++tap) {
      const int64_t line = out / y.width % y.height + tap / c.taps - top;
      const int64_t column = out % y.width + tap % c.taps - left;
      if (line < 0 || line >= x.height || column < 0 || column >= x.width) continue;
      for (int64_t i = 0; i < x.channels; ++i) {
        const int64_t in =
            ((plane / y.channels * x.channels + i) * x.height + line) * x.width + column;
        const int64_t weight = (o * x.channels + i) * c.taps * c.taps + tap;
        result.y[out] += given.x[in] * given.w[weight];
        result.x[in] += given.y[out] * given.w[weight];
        result.w[weight] += given.y[out] * given.x[in];
      }
    }
  }
  return result;
}

Floats Rounded(const Doubles& values) {
  return Floats(values.begin(), values.end());
}

Floats InLayout(const Doubles& dense, const WinogradShape::Images& images, int64_t width) {
  const int64_t block = images.channels_last ? images.channels : width;
  const int64_t blocks = (images.channels + block - 1) / block,
                pixels = images.height * images.width;
  Floats laid(std::ssize(dense) / images.channels * blocks * block);
  for (int64_t i = 0; i < std::ssize(dense); ++i) {
    const int64_t n = i / pixels / images.channels, c = i / pixels % images.channels;
    laid[((n * blocks + c / block) * pixels + i % pixels) * block + c % block] =
        static_cast<float>(dense[i]);
  }
  return laid;
}

// The largest difference, as a share of the largest value.
float ErrorOf(const Floats& got, const Floats& want) {
  float worst = 0, most = 0;
  for (size_t i = 0; i < want.size(); ++i) {
    if (std::isnan(got[i])) return kNan;
    worst = std::max(worst, std::abs(got[i] - want[i]));
    most = std::max(most, std::abs(want[i]));
  }
  return worst / most;
}

class WinogradTest : public testing::TestWithParam<Case> {
 protected:
  WinogradTest() {
    Rng rng(1, "winograd");
    for (Doubles* values : {&given_.x, &given_.w, &given_.b, &given_.y}) {
      for (double& value : *values) value = static_cast<double>(rng.Below(1 << 24)) / (1 << 23) - 1;
    }
  }

  // fn(winograd, width of its vectors, scratch).
  template <typename Fn>
  void ForAllLoops(int threads, Fn fn) {
    const int64_t taps = GetParam().taps;
    const Context context{{}, threads};
    for (const WinogradLoops* loops :
         {&kPlainLoops[taps == 5], FindWinogradLoops(8, taps), FindWinogradLoops(16, taps)}) {
      if (loops == nullptr) continue;
      SCOPED_TRACE(absl::StrCat("vectors of ", loops->width, ", threads ", threads));
      const Winograd winograd(context, *loops, shape_);
      Floats scratch(winograd.scratch_bytes() / sizeof(float), kNan);
      fn(winograd, loops->width, scratch);
    }
  }

  const WinogradShape shape_ = GetParam().shape;
  Tensors given_ = ZerosFor(GetParam());
};

TEST_P(WinogradTest, AllPassesAreThoseOfTheDefinitionWhateverTheMemoryHeld) {
  const Tensors want = ByDefinition(GetParam(), given_);
  const float bound = GetParam().taps == 3 ? 5e-6f : 2e-5f;
  for (const int threads : {1, 3}) {
    ForAllLoops(threads, [&](const Winograd& winograd, int64_t width, Floats& scratch) {
      const Floats x = InLayout(given_.x, shape_.x, width),
                   dy = InLayout(given_.y, shape_.y, width);
      const Floats w = Rounded(given_.w), b = Rounded(given_.b);
      Floats y(dy.size(), kNan), dx(x.size(), kNan), dw(w.size(), kNan), db(b.size(), kNan);
      winograd.Forward(x.data(), w.data(), b.data(), /*relu=*/false, Floats(scratch).data(),
                       y.data());
      winograd.BackwardData(dy.data(), w.data(), Floats(scratch).data(), dx.data());
      winograd.BackwardParameters(x.data(), dy.data(), scratch.data(), dw.data(), db.data());
      EXPECT_LE(ErrorOf(y, InLayout(want.y, shape_.y, width)), bound);
      EXPECT_LE(ErrorOf(dx, InLayout(want.x, shape_.x, width)), bound);
      EXPECT_LE(ErrorOf(dw, Rounded(want.w)), bound);
      EXPECT_LE(ErrorOf(db, Rounded(want.b)), bound);
    });
  }
}

TEST_P(WinogradTest, ReluCutsWhatIsNegativeAndLetsNanPass) {
  given_.x[0] = kNan;
  ForAllLoops(1, [&](const Winograd& winograd, int64_t width, Floats& scratch) {
    const Floats x = InLayout(given_.x, shape_.x, width), w = Rounded(given_.w);
    Floats plain = InLayout(given_.y, shape_.y, width), cut = plain;
    winograd.Forward(x.data(), w.data(), nullptr, /*relu=*/false, scratch.data(), plain.data());
    winograd.Forward(x.data(), w.data(), nullptr, /*relu=*/true, scratch.data(), cut.data());
    EXPECT_TRUE(std::any_of(cut.begin(), cut.end(), [](float v) { return std::isnan(v); }));
    EXPECT_FALSE(std::isnan(cut.back()));
    for (size_t i = 0; i < cut.size(); ++i) {
      ASSERT_TRUE(std::isnan(plain[i]) ? std::isnan(cut[i]) : cut[i] == std::max(plain[i], 0.0f))
          << i;
    }
  });
}

constexpr Case kCases[] = {
    {"WholeTiles", 3, {3, {16, 8, 8, false}, {32, 8, 8, false}, 1, 1}},
    {"ChunksEndInsideImages", 3, {5, {9, 19, 21, false}, {7, 19, 21, false}, 1, 1}},
    {"ImageOfSeveralChunks", 3, {1, {3, 42, 39, false}, {17, 40, 37, false}, 0, 0}},
    {"OnePixel", 3, {2, {1, 1, 1, false}, {1, 1, 1, false}, 1, 1}},
    {"UnevenPadding", 3, {4, {8, 6, 9, false}, {8, 7, 13, false}, 0, 5}},
    {"ChannelsLast", 3, {4, {32, 11, 13, true}, {16, 11, 13, true}, 1, 1}},
    {"ThreadsShareLargeFilters", 3, {3, {150, 5, 3, false}, {161, 5, 3, false}, 1, 1}},
    {"FiveTapsOfLeNet", 5, {4, {20, 12, 12, false}, {50, 8, 8, false}, 0, 0}},
    {"FiveTapsPadded", 5, {7, {16, 13, 10, true}, {10, 13, 10, false}, 2, 2}},
};
INSTANTIATE_TEST_SUITE_P(Shapes, WinogradTest, testing::ValuesIn(kCases),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace gg::onednn
