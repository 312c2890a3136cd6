// SPDX-License-Identifier: Apache-2.0
//
// Winograd's passes against the definition of a convolution in double precision: with the vectors that this processor has, and with those
// of 16 floats in plain instructions, so that the loops for AVX-512 are tried on every machine.
#include "kernels/onednn/base/winograd.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <ostream>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "gtest/gtest.h"
#include "kernels/onednn/base/narrow_winograd.h"
#include "kernels/onednn/base/slivers.h"
#include "kernels/onednn/base/winograd_matrices.h"
#include "tests/unit/kernels/onednn/typed_values.h"

namespace gg::onednn {
namespace {

#define GG_VECTORS
constexpr int kWidth = 16;
#include "kernels/onednn/base/winograd_loops.inc"

constexpr WinogradTable kPlainLoops = MakeWinogradTable();
constexpr float kNan = std::numeric_limits<float>::quiet_NaN();

using onednn_test::TypedValues;
using WinogradFloats = std::vector<float>;
using Doubles = std::vector<double>;

struct Case {
  const char* name;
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
  const auto& [batch, x, y, taps, stride, top, left, bfloat16, tile] = c.shape;
  return {Doubles(batch * x.channels * x.height * x.width),
          Doubles(y.channels * x.channels * taps * taps), Doubles(y.channels),
          Doubles(batch * y.channels * y.height * y.width)};
}

// Of x, w, b and the gradient of y: their gradients, and y.
Tensors ConvolutionByDefinition(const Case& c, const Tensors& given) {
  const auto& [batch, x, y, taps, stride, top, left, bfloat16, tile] = c.shape;
  Tensors result = ZerosFor(c);
  for (int64_t out = 0; out < std::ssize(given.y); ++out) {
    const int64_t plane = out / (y.height * y.width), o = plane % y.channels;
    result.y[out] = given.b[o];
    result.b[o] += given.y[out];
    for (int64_t tap = 0; tap < taps * taps; ++tap) {
      const int64_t line = out / y.width % y.height * stride + tap / taps - top;
      const int64_t column = out % y.width * stride + tap % taps - left;
      if (line < 0 || line >= x.height || column < 0 || column >= x.width) continue;
      for (int64_t i = 0; i < x.channels; ++i) {
        const int64_t in =
            ((plane / y.channels * x.channels + i) * x.height + line) * x.width + column;
        const int64_t weight = (o * x.channels + i) * taps * taps + tap;
        result.y[out] += given.x[in] * given.w[weight];
        result.x[in] += given.y[out] * given.w[weight];
        result.w[weight] += given.y[out] * given.x[in];
      }
    }
  }
  return result;
}

WinogradFloats Rounded(const Doubles& values) {
  return WinogradFloats(values.begin(), values.end());
}

WinogradFloats InLayout(const Doubles& dense, const WinogradShape::Images& images, int64_t width) {
  const int64_t block = images.channels_last ? images.channels : width;
  const int64_t blocks = (images.channels + block - 1) / block,
                pixels = images.height * images.width;
  WinogradFloats laid(std::ssize(dense) / images.channels * blocks * block);
  for (int64_t i = 0; i < std::ssize(dense); ++i) {
    const int64_t n = i / pixels / images.channels, c = i / pixels % images.channels;
    laid[((n * blocks + c / block) * pixels + i % pixels) * block + c % block] =
        static_cast<float>(dense[i]);
  }
  return laid;
}

// The largest difference, as a share of the largest value.
float ErrorOf(const WinogradFloats& got, const WinogradFloats& want) {
  float worst = 0, most = 0;
  for (size_t i = 0; i < want.size(); ++i) {
    if (std::isnan(got[i])) return kNan;
    worst = std::max(worst, std::abs(got[i] - want[i]));
    most = std::max(most, std::abs(want[i]));
  }
  return worst / most;
}

// It and the threads' own memory are full of NaN.
WinogradFloats SpoiledScratch(const Context& context, size_t bytes) {
  WinogradFloats scratch(bytes / sizeof(float), kNan);
  context.ForEach(context.threads, [&](int64_t) {
    const int64_t floats = std::min<int64_t>(std::ssize(scratch), 1 << 20);
    std::fill_n(ThreadMemory(floats, nullptr), floats, kNan);
  });
  return scratch;
}

class WinogradTest : public testing::TestWithParam<Case> {
 protected:
  WinogradTest() {
    Rng rng(1, "winograd");
    const int steps = shape_.bfloat16 ? 1 << 8 : 1 << 24;  // what the type has exactly
    for (Doubles* values : {&given_.x, &given_.w, &given_.b, &given_.y}) {
      for (double& value : *values) value = 2.0 * static_cast<double>(rng.Below(steps)) / steps - 1;
    }
  }

  // fn(winograd, width of its vectors, scratch).
  template <typename Fn>
  void ForAllLoops(int threads, Fn fn) {
    const Context context{{}, threads};
    for (const WinogradTable* table : {&kPlainLoops, WinogradTableOf(8), WinogradTableOf(16)}) {
      if (table == nullptr) continue;
      const WinogradLoops* const loops = FindWinogradLoops(*table, shape_);
      ASSERT_NE(loops, nullptr);
      for (const auto division : {Winograd::Division::kImages, Winograd::Division::kChannels}) {
        for (const auto products : {Winograd::Products::kLoops, Winograd::Products::kSlivers}) {
          if (products == Winograd::Products::kSlivers &&
              (table != WinogradTableOf(kSliverLanes) || !HasSlivers(Factors::kFloat32)))
            continue;
          SCOPED_TRACE(absl::StrCat("vectors of ", loops->width, ", threads ", threads,
                                    ", division ", static_cast<int>(division), ", products ",
                                    static_cast<int>(products)));
          const Winograd winograd(context, *loops, shape_, division, products);
          WinogradFloats scratch = SpoiledScratch(context, winograd.scratch_bytes());
          fn(winograd, loops->width, scratch);
        }
      }
    }
  }

  // Of an input that begins with NaN. Returns the output.
  template <typename AnyWinograd>
  WinogradFloats ExpectRelu(const AnyWinograd& winograd, TypedValues x, int64_t width,
                            WinogradFloats& scratch) {
    const WinogradFloats w = Rounded(given_.w);
    const auto forward = [&](bool relu) {
      TypedValues y(shape_.bfloat16, InLayout(given_.y, shape_.y, width));
      winograd.Forward(x.data(), w.data(), nullptr, relu, scratch.data(), y.data());
      return y.Values();
    };
    const WinogradFloats plain = forward(false), cut = forward(true);
    EXPECT_TRUE(std::any_of(cut.begin(), cut.end(), [](float v) { return std::isnan(v); }));
    EXPECT_FALSE(std::isnan(cut.back()));
    EXPECT_TRUE(std::equal(plain.begin(), plain.end(), cut.begin(), [](float z, float y) {
      return std::isnan(z) ? std::isnan(y) : y == std::max(z, 0.0f);
    }));
    return cut;
  }

  const WinogradShape shape_ = GetParam().shape;
  const float bound_ = shape_.tile == kBfloat16TileSide ? 1e-4f
                       : shape_.tile == kLargeTileSide  ? 1e-5f
                       : shape_.taps == 5               ? 2e-5f
                                                        : 5e-6f;
  // Half of the last place of bf16; a pixel of dx is the sum of up to four tiles, and rounded after each.
  const float rounding_ = shape_.bfloat16 ? 0x1p-8f : 0;
  Tensors given_ = ZerosFor(GetParam());
};

TEST_P(WinogradTest, AllPassesAreThoseOfTheDefinitionWhateverTheMemoryHeld) {
  const Tensors want = ConvolutionByDefinition(GetParam(), given_);
  for (const int threads : {1, 3}) {
    ForAllLoops(threads, [&](const Winograd& winograd, int64_t width, WinogradFloats& scratch) {
      TypedValues x(shape_.bfloat16, InLayout(given_.x, shape_.x, width)),
          dy(shape_.bfloat16, InLayout(given_.y, shape_.y, width));
      const WinogradFloats w = Rounded(given_.w), b = Rounded(given_.b);
      TypedValues y(shape_.bfloat16, WinogradFloats(dy.Values().size(), kNan)),
          dx(shape_.bfloat16, WinogradFloats(x.Values().size(), kNan));
      WinogradFloats dw(w.size(), kNan), db(b.size(), kNan);
      winograd.Forward(x.data(), w.data(), b.data(), /*relu=*/false, WinogradFloats(scratch).data(),
                       y.data());
      winograd.BackwardData(dy.data(), w.data(), WinogradFloats(scratch).data(), dx.data());
      winograd.BackwardParameters(x.data(), dy.data(), scratch.data(), dw.data(), db.data());
      EXPECT_LE(ErrorOf(y.Values(), InLayout(want.y, shape_.y, width)), bound_ + rounding_);
      EXPECT_LE(ErrorOf(dx.Values(), InLayout(want.x, shape_.x, width)), bound_ + 2 * rounding_);
      EXPECT_LE(ErrorOf(dw, Rounded(want.w)), bound_);
      EXPECT_LE(ErrorOf(db, Rounded(want.b)), bound_);
    });
  }
}

TEST_P(WinogradTest, ReluCutsWhatIsNegativeAndLetsNanPass) {
  given_.x[0] = kNan;
  ForAllLoops(1, [&](const Winograd& winograd, int64_t width, WinogradFloats& scratch) {
    ExpectRelu(winograd, {shape_.bfloat16, InLayout(given_.x, shape_.x, width)}, width, scratch);
  });
}

// Batch, x, y, taps, stride, padding, bf16, tile.
constexpr Case kCases[] = {
    {"WholeTiles", {3, {16, 8, 8, false}, {32, 8, 8, false}, 3, 1, 1, 1}},
    {"ChunksEndInsideImages", {11, {9, 19, 21, false}, {7, 19, 21, false}, 3, 1, 1, 1}},
    {"ImageOfSeveralChunks", {1, {3, 42, 39, false}, {17, 40, 37, false}, 3, 1, 0, 0}},
    {"OnePixel", {2, {1, 1, 1, false}, {1, 1, 1, false}, 3, 1, 1, 1}},
    {"UnevenPadding", {4, {8, 6, 9, false}, {8, 7, 13, false}, 3, 1, 0, 5}},
    {"ChannelsLast", {4, {32, 11, 13, true}, {16, 11, 13, true}, 3, 1, 1, 1}},
    {"SeveralPanels", {3, {70, 5, 3, false}, {161, 5, 3, false}, 3, 1, 1, 1}},
    {"TooLargeForAThreadsOwnMemory", {1, {3, 28, 28, false}, {520, 28, 28, false}, 3, 1, 1, 1}},
    {"FiveTapsOfLeNet", {4, {20, 12, 12, false}, {50, 8, 8, false}, 5, 1, 0, 0}},
    {"FiveTapsPadded", {7, {16, 13, 10, true}, {10, 13, 10, false}, 5, 1, 2, 2}},
    {"Bf16", {3, {20, 11, 9, false}, {32, 11, 9, true}, 3, 1, 1, 1, true}},
    {"Bf16FiveTaps", {3, {16, 9, 9, true}, {10, 9, 9, false}, 5, 1, 2, 2, true}},
    {"StrideTwo", {3, {16, 16, 14, false}, {20, 8, 7, false}, 3, 2, 1, 1}},
    {"StrideTwoLeavesALine", {2, {16, 12, 21, true}, {16, 5, 10, true}, 3, 2, 0, 0}},
    {"LargeTiles", {5, {20, 14, 13, false}, {32, 14, 13, true}, 3, 1, 1, 1, false, 5}},
    {"LargeTilesSeveralChunks", {1, {3, 42, 39, false}, {17, 40, 37, false}, 3, 1, 0, 0, false, 5}},
    {"Bf16Tiles", {3, {70, 14, 14, false}, {64, 14, 14, true}, 3, 1, 1, 1, true, 7}},
    {"Bf16TilesSeveralChunks", {5, {9, 40, 33, false}, {7, 41, 31, false}, 3, 1, 2, 0, true, 7}},
};
INSTANTIATE_TEST_SUITE_P(Shapes, WinogradTest, testing::ValuesIn(kCases),
                         testing::PrintToStringParamName());

class NarrowWinogradTest : public WinogradTest {
 protected:
  // fn(winograd, width of its vectors, scratch).
  template <typename Fn>
  void ForNarrowLoops(int threads, Fn fn) {
    const Context context{{}, threads};
    for (const WinogradTable* table : {&kPlainLoops, WinogradTableOf(8), WinogradTableOf(16)}) {
      if (table == nullptr) continue;
      const WinogradLoops* const loops = FindNarrowLoops(*table, shape_);
      ASSERT_NE(loops, nullptr);
      SCOPED_TRACE(absl::StrCat("vectors of ", loops->width, ", threads ", threads));
      const NarrowWinograd winograd(context, *loops, shape_);
      fn(winograd, loops->width, SpoiledScratch(context, winograd.scratch_bytes()));
    }
  }
  TypedValues Input() const { return {shape_.bfloat16, InLayout(given_.x, shape_.x, 1)}; }
};

TEST_P(NarrowWinogradTest, BothPassesAreThoseOfTheDefinitionWhateverTheMemoryHeld) {
  const Tensors want = ConvolutionByDefinition(GetParam(), given_);
  // The rounding of a sum in fp32 grows with the root of its terms, one for each tile.
  const auto tiles = static_cast<float>(shape_.batch * shape_.y.height * shape_.y.width) / 16;
  const float of_sums = bound_ * std::max(1.0f, std::sqrt(tiles / 1000));
  for (const int threads : {1, 3}) {
    ForNarrowLoops(
        threads, [&](const NarrowWinograd& winograd, int64_t width, WinogradFloats scratch) {
          TypedValues x = Input(), dy(shape_.bfloat16, InLayout(given_.y, shape_.y, width));
          TypedValues y(shape_.bfloat16, WinogradFloats(dy.Values().size(), kNan));
          const WinogradFloats w = Rounded(given_.w), b = Rounded(given_.b);
          WinogradFloats dw(w.size(), kNan), db(b.size(), kNan);
          winograd.Forward(x.data(), w.data(), b.data(), /*relu=*/false,
                           WinogradFloats(scratch).data(), y.data());
          winograd.BackwardParameters(x.data(), dy.data(), scratch.data(), dw.data(), db.data());
          EXPECT_LE(ErrorOf(y.Values(), InLayout(want.y, shape_.y, width)), bound_ + rounding_);
          EXPECT_LE(ErrorOf(dw, Rounded(want.w)), of_sums);
          EXPECT_LE(ErrorOf(db, Rounded(want.b)), bound_);
        });
  }
}

// The other images have shared their vectors with the first.
TEST_P(NarrowWinogradTest, ReluCutsWhatIsNegativeAndNanStaysInItsImage) {
  given_.x[0] = kNan;
  ForNarrowLoops(1, [&](const NarrowWinograd& winograd, int64_t width, WinogradFloats scratch) {
    const WinogradFloats cut = ExpectRelu(winograd, Input(), width, scratch);
    const auto second = cut.begin() + std::ssize(cut) / shape_.batch;
    EXPECT_TRUE(std::none_of(second, cut.end(), [](float v) { return std::isnan(v); }));
  });
}

constexpr Case kNarrowCases[] = {
    {"OfCifarNet", {11, {3, 32, 32, false}, {32, 32, 32, false}, 5, 1, 2, 2}},
    {"OfLeNet", {19, {1, 28, 28, false}, {20, 24, 24, false}, 5, 1, 0, 0}},
    {"OnePixel", {2, {1, 1, 1, false}, {1, 1, 1, false}, 3, 1, 1, 1}},
    {"TwoChannelsUnevenPadding", {9, {2, 6, 9, false}, {7, 7, 13, false}, 3, 1, 0, 5}},
    {"FourChannelsLast", {5, {4, 11, 13, true}, {48, 11, 13, true}, 5, 1, 2, 2}},
    {"TooLargeForAThreadsOwnMemory", {2, {1, 371, 362, false}, {2, 369, 360, false}, 3, 1, 0, 0}},
    {"Bf16", {7, {3, 11, 9, false}, {20, 11, 9, false}, 5, 1, 2, 2, true}},
    {"Bf16ChannelsLast", {6, {3, 10, 9, true}, {16, 10, 9, true}, 3, 1, 1, 1, true}},
};
INSTANTIATE_TEST_SUITE_P(Shapes, NarrowWinogradTest, testing::ValuesIn(kNarrowCases),
                         testing::PrintToStringParamName());

TEST(FindNarrowLoops, RefusesMoreChannelsAndStrides) {
  constexpr Case kRefused[] = {
      {"five channels", {1, {5, 8, 8, false}, {16, 8, 8, false}, 3, 1, 1, 1}},
      {"stride 2", {1, {3, 8, 8, false}, {16, 4, 4, false}, 3, 2, 1, 1}},
      {"part of a vector", {1, {3, 8, 8, true}, {20, 8, 8, true}, 3, 1, 1, 1}},
  };
  for (const Case& c : kRefused) {
    EXPECT_EQ(FindNarrowLoops(kPlainLoops, c.shape), nullptr) << c.name;
  }
}

TEST(FindWinogradLoops, RefusesWhatNoLoopsWouldComputeWhole) {
  constexpr Case kRefused[] = {
      {"seven taps", {1, {16, 8, 8, false}, {16, 2, 2, false}, 7, 1, 0, 0}},
      {"five taps, stride 2", {1, {16, 9, 9, false}, {16, 3, 3, false}, 5, 2, 0, 0}},
      {"a line beyond all tiles", {1, {16, 10, 9, false}, {16, 4, 4, false}, 3, 2, 0, 0}},
      {"part of a vector", {1, {20, 8, 8, true}, {16, 8, 8, true}, 3, 1, 1, 1}},
  };
  for (const Case& c : kRefused) {
    EXPECT_EQ(FindWinogradLoops(kPlainLoops, c.shape), nullptr) << c.name;
  }
}

TEST(LargerTile, IsTheOneOfFewestMultiplicationsThatTheTypeAllows) {
  const auto of = [](int64_t side, bool bfloat16) {
    return LargerTile({1, {16, side, side, false}, {16, side, side, false}, 3, 1, 1, 1, bfloat16});
  };
  EXPECT_EQ(of(14, false), kLargeTileSide);
  EXPECT_EQ(of(14, true), kBfloat16TileSide);
  EXPECT_EQ(of(10, true), kLargeTileSide);
  EXPECT_EQ(of(7, false), std::nullopt);
  EXPECT_EQ(of(8, true), std::nullopt);
}

}  // namespace
}  // namespace gg::onednn
