// SPDX-License-Identifier: Apache-2.0
//
// Copies and sums between layouts and types.
#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>

#include "kernels/check/fill.h"
#include "tests/conformance/device/devices.h"
#include "tests/conformance/kernel/compare.h"

namespace gg::kernel_test {
namespace {

constexpr float kInfinity = std::numeric_limits<float>::infinity();

class MovesTest : public DeviceTest {
 protected:
  void Move(bool add, const TensorDesc& from, const void* x, const TensorDesc& to, void* y) {
    auto move = add ? device().PrepareAccumulate(from, to) : device().PrepareReorder(from, to);
    ASSERT_TRUE(move.ok()) << move.status();
    const absl::Status status = RunMove(device(), stream(), **move, from, x, to, y);
    ASSERT_TRUE(status.ok()) << status;
  }

  static TensorDesc Row(size_t n, DataType type) {
    return {.shape = {static_cast<int64_t>(n)}, .type = type};
  }

  std::vector<uint16_t> Halves(const std::vector<float>& values, DataType type) {
    std::vector<uint16_t> halves(values.size());
    Move(false, Row(values.size(), DataType::kFloat32), values.data(), Row(values.size(), type),
         halves.data());
    return halves;
  }
  std::vector<float> Floats(const std::vector<uint16_t>& halves, DataType type) {
    std::vector<float> values(halves.size());
    Move(false, Row(halves.size(), type), halves.data(), Row(halves.size(), DataType::kFloat32),
         values.data());
    return values;
  }
};
GG_FOR_ALL_DEVICES(MovesTest);

TEST_P(MovesTest, KnownValuesHaveTheirBits) {
  const float ulp = std::ldexp(1.0f, -8), half_ulp = std::ldexp(1.0f, -11);
  EXPECT_EQ(
      Halves({1, -2, 0, 1 + ulp, 1 + 3 * ulp, 1 + ulp + ulp / 64, kInfinity, -kInfinity, 3.4e38f},
             DataType::kBfloat16),
      (std::vector<uint16_t>{0x3F80, 0xC000, 0, 0x3F80, 0x3F82, 0x3F81, 0x7F80, 0xFF80, 0x7F80}));
  EXPECT_EQ(Halves({1, -2, 0, 1 + half_ulp, 1 + 3 * half_ulp, 65504, 65519, 65520, -kInfinity,
                    std::ldexp(1.0f, -24), std::ldexp(1.0f, -25), std::ldexp(3.0f, -25)},
                   DataType::kFloat16),
            (std::vector<uint16_t>{0x3C00, 0xC000, 0, 0x3C00, 0x3C02, 0x7BFF, 0x7BFF, 0x7C00,
                                   0xFC00, 0x0001, 0x0000, 0x0002}));
  for (const DataType type : {DataType::kBfloat16, DataType::kFloat16}) {
    EXPECT_TRUE(std::isnan(Floats(Halves({std::nanf("")}, type), type)[0]));
  }
}

TEST_P(MovesTest, EveryHalfIsAFloatAndComesBack) {
  for (const DataType type : {DataType::kBfloat16, DataType::kFloat16}) {
    std::vector<uint16_t> all(65536);
    for (size_t i = 0; i < all.size(); ++i) all[i] = static_cast<uint16_t>(i);
    const std::vector<float> floats = Floats(all, type);
    const std::vector<uint16_t> back = Halves(floats, type);
    for (size_t i = 0; i < all.size(); ++i) {
      if (std::isnan(floats[i])) continue;
      ASSERT_EQ(back[i], all[i]) << ToString(type);
    }
    // Positive ones rise with their bits.
    for (size_t i = 1; i < 0x7C00; ++i) ASSERT_GT(floats[i], floats[i - 1]) << ToString(type);
  }
}

TEST_P(MovesTest, RoundsToTheNearest) {
  for (const DataType type : {DataType::kBfloat16, DataType::kFloat16}) {
    for (const float bound : {1e-6f, 1.0f, 3e4f}) {
      const std::vector<float> values = Filled("x", 500, bound);
      std::vector<uint16_t> halves = Halves(values, type), next = halves, previous = halves;
      for (uint16_t& bits : next) ++bits;
      for (uint16_t& bits : previous) --bits;
      const auto nearest = Floats(halves, type), above = Floats(next, type),
                 below = Floats(previous, type);
      for (size_t i = 0; i < values.size(); ++i) {
        const float error = std::abs(nearest[i] - values[i]);
        // What lies behind zero or infinity is NaN and compares as farther.
        EXPECT_FALSE(std::abs(above[i] - values[i]) < error) << values[i];
        EXPECT_FALSE(std::abs(below[i] - values[i]) < error) << values[i];
      }
    }
  }
}

TEST_P(MovesTest, AccumulatesInAnyType) {
  const std::vector<float> values = Filled("x", 77), before = Filled("y", 77);
  std::vector<float> sums = before;
  Move(true, Row(77, DataType::kFloat32), values.data(), Row(77, DataType::kFloat32), sums.data());
  for (size_t i = 0; i < 77; ++i) EXPECT_EQ(sums[i], values[i] + before[i]);
  for (const DataType type : {DataType::kBfloat16, DataType::kFloat16}) {
    const auto halves = Halves(values, type);
    const auto rounded = Floats(halves, type);
    sums = before;
    Move(true, Row(77, type), halves.data(), Row(77, DataType::kFloat32), sums.data());
    for (size_t i = 0; i < 77; ++i) EXPECT_EQ(sums[i], rounded[i] + before[i]);
    auto low = Halves(before, type);
    const auto low_before = Floats(low, type);
    Move(true, Row(77, type), halves.data(), Row(77, type), low.data());
    std::vector<float> exact(77);
    for (size_t i = 0; i < 77; ++i) exact[i] = rounded[i] + low_before[i];
    EXPECT_EQ(low, Halves(exact, type));
  }
}

// Through whatever layouts the kernels of the device ask for.
TEST_P(MovesTest, LayoutsKeepTheValues) {
  for (const Case& c : AllCases()) {
    SCOPED_TRACE(c.FullName());
    auto run = KernelRun::Make(device(), c, {});
    ASSERT_TRUE(run.ok()) << run.status();
    std::vector<TensorDesc> descs = (*run)->traits().inputs;
    descs.push_back((*run)->traits().outputs[0]);
    for (const TensorDesc& desc : descs) {
      const TensorDesc dense = Canonical(desc);
      const size_t n = dense.bytes() / sizeof(float);
      const std::vector<float> values = Filled("x", n), more = Filled("y", n);
      std::vector<float> between(desc.bytes() / sizeof(float) + 1, std::nanf("")), back(n);
      Move(false, dense, values.data(), desc, between.data());
      Move(false, desc, between.data(), dense, back.data());
      ASSERT_EQ(back, values) << desc.Text();
      Move(true, dense, more.data(), desc, between.data());
      Move(false, desc, between.data(), dense, back.data());
      for (size_t i = 0; i < n; ++i) ASSERT_EQ(back[i], values[i] + more[i]) << desc.Text();
    }
  }
}

}  // namespace
}  // namespace gg::kernel_test
