// SPDX-License-Identifier: Apache-2.0
#include "core/spec/transforms.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

namespace gg {
namespace {

using ::testing::DoubleNear;
using ::testing::ElementsAre;

DataSpec DataWith(TransformSpec transform) {
  DataSpec data;
  data.transform = std::move(transform);
  return data;
}

TEST(WithPreset, FillsInWhatIsAtItsDefault) {
  const std::pair<TransformSpec, TransformSpec> cases[] = {
      {{}, {.flip = "none"}},
      {{.preset = "imagenet"},
       {.resize = {256}, .center_crop = {224}, .random_resized_crop = {224}, .flip = "horizontal"}},
      {{.preset = "imagenet", .center_crop = {160}, .flip = "none"},
       {.resize = {183}, .center_crop = {160}, .random_resized_crop = {160}, .flip = "none"}},
      {{.preset = "imagenet", .resize = {232}, .random_resized_crop = {176}},
       {.resize = {232}, .center_crop = {176}, .random_resized_crop = {176}, .flip = "horizontal"}},
      {{.preset = "imagenet", .random_crop = {112, 224}},
       {.resize = {128, 256},
        .center_crop = {112, 224},
        .random_crop = {112, 224},
        .flip = "horizontal"}},
      {{.preset = "cifar"}, {.random_crop = {32}, .padding = {4}, .flip = "horizontal"}},
      {{.preset = "cifar", .center_crop = {28}, .padding = {0}},
       {.center_crop = {28}, .random_crop = {28}, .padding = {0}, .flip = "horizontal"}},
      {{.preset = "cifar", .random_resized_crop = {24}},
       {.random_resized_crop = {24}, .flip = "horizontal"}}};
  int row = 0;
  for (const auto& [given, expected] : cases) {
    const DataSpec filled = WithPreset(DataWith(given));
    EXPECT_EQ(filled.transform, expected) << "row " << row;
    EXPECT_EQ(WithPreset(filled), filled) << "row " << row;
    ++row;
  }
}

TEST(WithPreset, KeepsTheUsersStatisticsAndAveragesItsOwnForGrayscale) {
  DataSpec data = DataWith({.preset = "imagenet"});
  data.stddev = {0.5};
  EXPECT_THAT(WithPreset(data).mean, ElementsAre(0.485, 0.456, 0.406));
  EXPECT_THAT(WithPreset(data).stddev, ElementsAre(0.5));
  data.transform.grayscale = true;
  EXPECT_THAT(WithPreset(data).mean, ElementsAre(DoubleNear(0.449, 1e-9)));
}

TEST(TransformedShape, FollowsCropsResizeAndGrayscale) {
  const auto shape = [](TransformSpec t) {
    return TransformedShape(DataWith(std::move(t)), {3, 30, 50});
  };
  EXPECT_THAT(shape({}), ElementsAre(3, 30, 50));
  EXPECT_THAT(shape({.resize = {10}}), ElementsAre(3, 10, 10));
  EXPECT_THAT(shape({.resize = {8, 9}, .grayscale = true}), ElementsAre(1, 8, 9));
  EXPECT_THAT(shape({.preset = "imagenet"}), ElementsAre(3, 224, 224));
}

}  // namespace
}  // namespace gg
