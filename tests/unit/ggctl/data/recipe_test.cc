// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/recipe.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "tests/unit/ggctl/data/sample_files.h"

namespace gg {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Every recipe is a valid job for its data.
DataRecipe Proposed(const RecipeRequest& request) {
  absl::StatusOr<DataRecipe> recipe = ProposeRecipe(request);
  EXPECT_TRUE(recipe.ok()) << recipe.status();
  if (!recipe.ok()) return {};
  recipe->job.name = "job";
  EXPECT_TRUE(Validate(recipe->job).empty()) << ToStatus(Validate(recipe->job));
  const DataFindings found = DataChecker().Check(recipe->job, DataCheck::kRun);
  EXPECT_TRUE(found.errors.empty()) << ToStatus(found.errors);
  return *recipe;
}

TEST(Recipe, SmallColourImagesGetResNet20AndCrops) {
  const TestFolder folder;
  const JobSpec job = Proposed({.data = WritePets(folder, {.side = 32})}).job;
  EXPECT_EQ(job.data.format, "image-folder");
  EXPECT_EQ(job.model.name, "resnet20");
  EXPECT_EQ(job.data.transform,
            (TransformSpec{.random_crop = {32, 32}, .padding = {4}, .flip = "none"}));
  EXPECT_THAT(job.data.mean, ElementsAre(0.5, 0, 0.5));
  EXPECT_THAT(job.data.stddev, ElementsAre(0.5, 1, 0.5));
  EXPECT_EQ(job.workers.max, 1);
  EXPECT_EQ(job.train.batch_size, 6);
  EXPECT_EQ(job.train.epochs, 300) << "of one step each";
}

TEST(Recipe, SmallImagesOfSeveralSizesAreResizedWithoutAWarning) {
  const TestFolder folder;
  const std::string pets = WritePets(folder);
  folder.Write("pets/train/cat/large.png", PlainPng(20, 24, {9, 8, 7}));
  const DataRecipe recipe = Proposed({.data = pets});
  EXPECT_THAT(recipe.job.data.transform.resize, ElementsAre(16, 16));
  EXPECT_THAT(recipe.warnings, ElementsAre());
}

TEST(Recipe, TheImagesChooseTheModel) {
  const auto proposed = [](const PetOptions& pets, const std::string& model = "") {
    const TestFolder folder;
    return Proposed({.data = WritePets(folder, pets), .zoo_model = model});
  };
  const DataRecipe grey = proposed({.grey = true});
  EXPECT_EQ(grey.job.model.name, "lenet");
  EXPECT_EQ(grey.facts.input, (SampleShape{1, 16, 16}));
  EXPECT_EQ(proposed({.side = 12, .grey = true}).job.model.name, "mlp");
  EXPECT_EQ(proposed({.side = 4}).job.model.name, "mlp");
  const DataRecipe photographs = proposed({.side = 80});
  EXPECT_EQ(photographs.job.model.name, "resnet18");
  EXPECT_EQ(photographs.job.data.transform.preset, "imagenet");
  EXPECT_EQ(proposed({}, "googlenet").facts.input, (SampleShape{3, 47, 47}));
}

TEST(Recipe, AModelFileDecidesSizeAndChannels) {
  const TestFolder folder;
  RecipeRequest request = {
      .data = WritePets(folder),
      .model_file = "/net.onnx",
      .file = {.input = {3, 40, 56}, .last_layer = {"fc.weight"}, .is_pretrained = true}};
  const DataRecipe colour = Proposed(request);
  EXPECT_EQ(colour.facts.input, (SampleShape{3, 40, 56}));
  EXPECT_EQ(colour.job.data.transform.preset, "imagenet");
  EXPECT_EQ(colour.job.data.mean, DataSpec().mean);
  EXPECT_LT(colour.job.learning_rate.base, LearningRateSpec().base);
  EXPECT_THAT(colour.job.data.transform.crop_scale, ElementsAre(0.5, 1));
  EXPECT_THAT(colour.job.optimizer.rate_factors, ElementsAre());
  EXPECT_EQ(colour.job.data.transform.flip, "none");
  request.file.input = {1, 28, 28};
  EXPECT_EQ(Proposed(request).facts.input, (SampleShape{1, 28, 28}));
}

TEST(Recipe, ImagesOfAPretrainedModelsSizeStayWhole) {
  const TestFolder folder;
  RecipeRequest request = {.data = WritePets(folder),
                           .model_file = "/net.onnx",
                           .file = {.input = {3, 16, 16}, .is_pretrained = true}};
  const DataRecipe large = Proposed(request);
  EXPECT_EQ(large.job.data.transform, (TransformSpec{.resize = {16, 16}}));
  EXPECT_THAT(large.job.data.mean, ElementsAre(0.485, 0.456, 0.406));
  EXPECT_THAT(large.notes, Contains(HasSubstr("normalised as for ImageNet")));
  request.file.is_small = true;
  const DataRecipe small = Proposed(request);
  EXPECT_EQ(small.job.data.mean, DataSpec().mean);
  EXPECT_THAT(small.notes, Contains(HasSubstr("pixels from 0 to 1.")));
}

TEST(Recipe, AColumnWithALargeOffsetIsScaledAndNamed) {
  const TestFolder folder;
  std::string table = "time,load,target\n";
  for (int row = 0; row < 100; ++row) {
    absl::StrAppend(&table, 1'700'000'000 + row * 37 % 100 * 36, ",", row % 7, ",0.", row, "\n");
  }
  folder.Write("times.csv", table);
  const DataRecipe recipe = Proposed({.data = folder.In("times.csv")});
  EXPECT_THAT(recipe.job.data.stddev, ElementsAre(::testing::DoubleNear(1040, 100), ::testing::_));
  EXPECT_THAT(recipe.warnings, ElementsAre(HasSubstr("the column time lie too close")));
}

TEST(Recipe, TheJobStatesTheColumnsThatTheirNamesSuggest) {
  const TestFolder folder;
  std::string numbers = "id,label,size,town\n";
  std::string labels = "file,source,label,is_valid\n";
  for (int row = 0; row < 40; ++row) {
    absl::StrAppend(&numbers, row * 7 % 41, ",", row % 2, ",1.", row, ",Ulm\n");
    absl::StrAppend(&labels, row, ".png,s", row % 3, ",c", row % 2, ",", row / 30, "\n");
    folder.Write(absl::StrCat("scans/", row, ".png"),
                 PlainPng(16, 16, {static_cast<uint8_t>(row), 8, 7}));
  }
  folder.Write("table/t.csv", numbers);
  folder.Write("scans/labels.csv", labels);
  const DataSpec table = Proposed({.data = folder.In("table/t.csv")}).job.data;
  EXPECT_THAT(table.answer_columns, ElementsAre("label"));
  EXPECT_THAT(table.ignored_columns, ElementsAre("id", "town"));
  EXPECT_EQ(table.task, "classes");
  const DataSpec scans = Proposed({.data = folder.In("scans")}).job.data;
  EXPECT_THAT(scans.answer_columns, ElementsAre("label"));
  EXPECT_EQ(scans.split_column, "is_valid");
}

TEST(Recipe, AgesInATableWithoutAHeaderNameNoImagesBesideIt) {
  const TestFolder folder;
  std::string table;
  for (int row = 0; row < 100; ++row) {
    absl::StrAppend(&table, row % 20, ",1.", row, ",0.", row, "\n");
    folder.Write(absl::StrCat("scans/", row % 20, ".png"), PlainPng(16, 16, {9, 8, 7}));
  }
  folder.Write("patients.csv", table);
  EXPECT_EQ(Proposed({.data = folder.In("patients.csv")}).job.data.format, "csv");
  EXPECT_THAT(ProposeRecipe({.data = folder.In("scans#age")}).status().message(),
              HasSubstr("scans/train.csv#age"));
}

TEST(Recipe, TheWeightsDecideBetweenFineTuningAndTrainingFromScratch) {
  const TestFolder folder;
  RecipeRequest request = {
      .data = WritePets(folder),
      .model_file = "/net.onnx",
      .file = {.input = {3, 16, 16}, .last_layer = {"fc.weight"}, .is_transformer = true}};
  const DataRecipe fresh = Proposed(request);
  EXPECT_THAT(fresh.reasons.at("spec.model.file"), HasSubstr("from scratch"));
  EXPECT_THAT(fresh.job.optimizer.rate_factors, ElementsAre());
  EXPECT_THAT(fresh.job.data.mean, ElementsAre(0.5, 0, 0.5));
  request.file.is_pretrained = true;
  const DataRecipe pretrained = Proposed(request);
  EXPECT_EQ(pretrained.job.optimizer.name, "adamw");
  EXPECT_EQ(pretrained.job.learning_rate.max_scaled, 5e-5);
  EXPECT_THAT(pretrained.job.optimizer.rate_factors, ElementsAre(::testing::Pair("fc.weight", 10)));
}

TEST(Recipe, OneLogitGetsBinaryCrossEntropy) {
  const TestFolder folder;
  const RecipeRequest request = {
      .data = WritePets(folder), .model_file = "/net.onnx", .file = {.outputs = 1}};
  EXPECT_EQ(Proposed(request).job.model.loss, "binary-cross-entropy");
}

TEST(Recipe, FeaturesGetAnMlpAndTokensNoNormalisation) {
  const TestFolder folder;
  const std::string table = WriteRegressionTable(folder);
  const JobSpec job = Proposed({.data = table}).job;
  EXPECT_EQ(job.model.name, "mlp");
  EXPECT_EQ(job.model.loss, "mean-squared-error");
  EXPECT_NE(job.data.mean, DataSpec().mean);
  EXPECT_EQ(Proposed({.data = table, .model_file = "/net.onnx"}).job.data.mean, DataSpec().mean);
}

TEST(Recipe, EachFeatureAndTargetGetsItsOwnScale) {
  const TestFolder folder;
  const std::string table = WriteRegressionTable(folder);
  folder.Write("table/x_train.npy", NpyOf<int32_t>("<i4", "(4, 2)", {1, 0, 2, 900, 1, 0, 2, 900}));
  folder.Write("table/y_train.npy", NpyOf<float>("<f4", "(4,)", {300028, 300032, 300028, 300032}));
  const DataRecipe recipe = Proposed({.data = table});
  const DataSpec& data = recipe.job.data;
  EXPECT_EQ(data.task, "numbers");
  EXPECT_THAT(data.mean, ElementsAre(1.5, 450));
  EXPECT_THAT(data.stddev, ElementsAre(0.5, 450));
  EXPECT_THAT(data.target_mean, ElementsAre(300030));
  EXPECT_THAT(data.target_stddev, ElementsAre(2));
  EXPECT_THAT(recipe.notes, ElementsAre(HasSubstr("This is a regression")));
}

TEST(Recipe, ReportsTheHoldOutAndABadRecord) {
  const TestFolder folder;
  const std::string pets = WritePets(folder, {.train = 10, .test = 0});
  EXPECT_THAT(Proposed({.data = pets}).notes,
              ElementsAre(HasSubstr("2 of 20 samples are held out")));
  folder.Write("pets/train/cat/bad.png", "no picture");
  const auto recipe = ProposeRecipe({.data = pets});
  ASSERT_TRUE(recipe.ok()) << recipe.status();
  EXPECT_THAT(recipe->warnings, Contains(HasSubstr("bad.png: ")));
  EXPECT_THAT(ProposeRecipe({.data = pets, .workers = 30}).status().message(),
              HasSubstr("--workers 30: each worker needs a sample"));
}

}  // namespace
}  // namespace gg
