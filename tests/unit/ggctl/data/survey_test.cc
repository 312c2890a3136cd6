// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/survey.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>

#include "ggctl/data/access.h"
#include "ggctl/data/preview.h"
#include "ggctl/data/progress_line.h"
#include "ggctl/data/survey_view.h"
#include "tests/support/fake_clock.h"
#include "tests/unit/ggctl/data/sample_files.h"

namespace gg {
namespace {

using ::testing::DoubleNear;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Pointwise;

class SurveyTest : public ::testing::Test {
 protected:
  void Survey(const std::string& path, const SurveyOptions& options = {}) {
    spec_.format = "auto";
    spec_.path = path;
    const auto opened = OpenDataWithoutJob(spec_, 1);
    ASSERT_TRUE(opened.ok()) << opened.status();
    data_ = *opened;
    const auto survey = SurveyData(spec_, data_, options);
    ASSERT_TRUE(survey.ok()) << survey.status();
    survey_ = *survey;
  }

  TestFolder folder_;
  DataSpec spec_;
  OpenedData data_;
  DataSurvey survey_;
};

TEST_F(SurveyTest, MeasuresChannelsBeforeNormalisation) {
  spec_.transform.preset = "imagenet";
  spec_.transform.center_crop = {8};
  const std::string pets = WritePets(folder_);
  folder_.Write("pets/test/cat/large.png", PlainPng(40, 30, {0, 255, 0}));
  ASSERT_NO_FATAL_FAILURE(Survey(pets));
  EXPECT_THAT(survey_.mean, Pointwise(DoubleNear(1e-5), {0.5, 0.0, 0.5}));
  EXPECT_THAT(survey_.stddev, Pointwise(DoubleNear(1e-5), {0.5, 0.0, 0.5}));
  auto json = SurveyToJson(data_, survey_);
  EXPECT_EQ(json["format"], "image-folder");
  EXPECT_EQ(json["classes"].dump(), R"(["cat","dog"])");
  EXPECT_EQ(json["train"].dump(), R"({"samples":6,"checked":6,"histogram":[3,3]})");
  EXPECT_EQ(json["test"].dump(), R"({"samples":3,"checked":3,"histogram":[2,1]})");
  EXPECT_EQ(json["input_shape"].dump(), "[3,8,8]");
  EXPECT_EQ(json["image_size"]["median"].dump(), R"({"width":16,"height":16})");
  EXPECT_EQ(json["image_size"]["largest"].dump(), R"({"width":40,"height":30})");
  EXPECT_EQ(json["measured_samples"], 6);
  EXPECT_EQ(json["sampled"], false);
}

TEST_F(SurveyTest, SaysWhenItDecodedASample) {
  ASSERT_NO_FATAL_FAILURE(Survey(WritePets(folder_), {.max_samples = 4}));
  EXPECT_EQ(survey_.measured, 4);
  EXPECT_THAT(survey_.train.histogram, ElementsAre(3, 3));
  EXPECT_THAT(SurveyToText(data_, survey_), HasSubstr("a sample of 4 training and 2 test records"));
}

TEST_F(SurveyTest, NamesBadAndSkippedFilesOnOneLineEach) {
  const std::string pets = WritePets(folder_);
  folder_.Write("pets/train/cat/x\nFormat: forged.png", "no picture");
  folder_.Write("pets/train/cat/notes.txt", "text");
  ASSERT_NO_FATAL_FAILURE(Survey(pets));
  EXPECT_EQ(survey_.bad_count, 1);
  EXPECT_EQ(survey_.measured, 6);
  const std::string text = SurveyToText(data_, survey_);
  EXPECT_THAT(text, HasSubstr("Bad records (1)"));
  EXPECT_THAT(text, HasSubstr("forged.png: "));
  EXPECT_THAT(text, HasSubstr("notes.txt: "));
  EXPECT_THAT(text, Not(HasSubstr("\nFormat: forged")));
}

TEST_F(SurveyTest, FloatTargetsHaveNoClassesAndFeaturesNoPreview) {
  ASSERT_NO_FATAL_FAILURE(Survey(WriteRegressionTable(folder_)));
  auto json = SurveyToJson(data_, survey_);
  EXPECT_EQ(json["classes"].dump(), "[]");
  EXPECT_EQ(json["targets"], 1);
  EXPECT_EQ(json["target_mean"].dump(), "[2.0]");
  EXPECT_THAT(SurveyToText(data_, survey_), HasSubstr("Target mean: [2], stddev [1.118]"));
  EXPECT_TRUE(json["image_size"].is_null());
  EXPECT_TRUE(absl::IsInvalidArgument(DrawPreview(spec_, *data_.train, 1).status()));
}

TEST_F(SurveyTest, WarnsOfConstantInputs) {
  for (const char* name : {"train/a/0.png", "train/b/0.png", "test/a/0.png"})
    folder_.Write(name, PlainPng(4, 4, {9, 80, 7}));
  ASSERT_NO_FATAL_FAILURE(Survey(folder_.path()));
  EXPECT_THAT(SurveyToText(data_, survey_), HasSubstr("inputs are constant"));
  EXPECT_EQ(SurveyToJson(data_, survey_)["warnings"].size(), 1);
}

TEST_F(SurveyTest, ThePreviewHasTheTransformsAndTheTrueColours) {
  spec_.mean = {0.3};
  spec_.transform.random_resized_crop = {4};
  ASSERT_NO_FATAL_FAILURE(Survey(WritePets(folder_, {.train = 40})));
  const auto grid = DrawPreview(spec_, *data_.train, 1);
  ASSERT_TRUE(grid.ok()) << grid.status();
  ASSERT_EQ(grid->width, 8 * (4 + kPreviewGap) + kPreviewGap);
  ASSERT_EQ(grid->height, grid->width);
  int red = 0, blue = 0;
  for (size_t i = 0; i < grid->pixels.size(); i += 3) {
    const uint8_t* const pixel = &grid->pixels[i];
    red += pixel[0] == 255 && pixel[1] == 0 && pixel[2] == 0;
    blue += pixel[0] == 0 && pixel[1] == 0 && pixel[2] == 255;
  }
  EXPECT_EQ(red + blue, 64 * 16);
  EXPECT_LT(red, 40 * 16) << "the files are sorted by class, and the batch is not";
}

TEST(RecordProgressLine, WritesFewPlainLinesToAFile) {
  FakeClock clock;
  std::ostringstream out;
  {
    RecordProgressLine line(out, /*is_terminal=*/false, "Converted", clock);
    for (int second = 1; second <= 25; ++second) {
      clock.Advance(absl::Seconds(1));
      line.Update(second, 25);
    }
  }
  EXPECT_EQ(out.str(), "Converted 10 of 25 records (40%)\nConverted 20 of 25 records (80%)\n");
}

}  // namespace
}  // namespace gg
