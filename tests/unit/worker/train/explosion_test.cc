// SPDX-License-Identifier: Apache-2.0
#include "worker/train/explosion.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "core/status.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kernels/reference/reference_device.h"

namespace gg {
namespace {

constexpr float kLowestFloat = std::numeric_limits<float>::lowest();

// Checks a tensor that has gone from `start` to `end`.
absl::Status CheckChange(const std::vector<float>& start, const std::vector<float>& end) {
  const std::unique_ptr<Device> device = MakeReferenceDevice();
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<Stream> stream, device->MakeStream());
  const TensorInfo tensor = {.name = "layer.table", .shape = {std::ssize(start)}};
  GG_ASSIGN_OR_RETURN(const std::unique_ptr<ParamArena> arena,
                      ParamArena::Create(*device, {{.name = "layer", .tensors = {tensor}}}));
  for (const std::vector<float>& values : {start, end}) {
    std::ranges::copy(values, arena->weights().begin());
    GG_RETURN_IF_ERROR(NoteStartPeaks(*device, *stream, *arena));  // as each view does
  }
  return CheckNotExploded(*device, *stream, *arena);
}

TEST(Explosion, IsFoundInEitherDirectionAndBesideAMask) {
  for (const absl::Status& status :
       {CheckChange({0.3f, -0.3f}, {2e18f, -1}), CheckChange({0, 0}, {-2e18f, -3e18f}),
        CheckChange({0.3f, kLowestFloat}, {2e18f, kLowestFloat}),
        CheckChange({1e10f, 0}, {2e18f, 0})}) {
    EXPECT_TRUE(IsDiverged(status)) << status;
    EXPECT_THAT(std::string(status.message()), testing::HasSubstr("2e+18 in layer.table"));
  }
}

TEST(Explosion, MasksAndHonestGrowthAreNone) {
  for (const float mask : {-1e4f, -1e9f, 1e9f, -1e30f, kLowestFloat}) {
    EXPECT_EQ(CheckChange({0.3f, mask}, {0.5f, mask}), absl::OkStatus());
    EXPECT_EQ(CheckChange({mask, mask}, {mask, mask}), absl::OkStatus());
    EXPECT_EQ(CheckChange({0.3f, 0.3f}, {0.5f, mask}), absl::OkStatus());
  }
  EXPECT_EQ(CheckChange({0, 0}, {5e8f, -5e8f}), absl::OkStatus());
  EXPECT_EQ(CheckChange({1e8f, 0}, {1e10f, 0}), absl::OkStatus());
  EXPECT_EQ(CheckChange({-kLowestFloat, 0}, {-kLowestFloat, 1}), absl::OkStatus());
}

TEST(Explosion, TheQuickLookPassesOnlyOrdinaryValues) {
  EXPECT_TRUE(AllWithinMaxPeak(std::vector{0.0f, -1e9f, kMaxPeak}));
  for (const float value : {2e9f, -2e9f, NAN, -INFINITY}) {
    EXPECT_FALSE(AllWithinMaxPeak(std::vector{0.0f, value})) << value;
  }
}

}  // namespace
}  // namespace gg
