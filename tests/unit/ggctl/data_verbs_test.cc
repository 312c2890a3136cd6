// SPDX-License-Identifier: Apache-2.0
// The commands that read a data set, from the command line.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/ggctl_result.h"
#include "tests/unit/ggctl/data/sample_files.h"

namespace gg {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class DataVerbsTest : public ::testing::Test {
 protected:
  static nlohmann::json Inspect(const std::vector<std::string>& arguments) {
    return nlohmann::json::parse(OutputOf(Joined({"data", "inspect", "-o", "json"}, arguments)));
  }
  Result Init(const std::string& data, const std::vector<std::string>& more = {}) const {
    return Ggctl(Joined({"init", "--data", data, "--out", job_, "--force"}, more));
  }

  TestFolder folder_;
  const std::string pets_ = WritePets(folder_);
  const std::string job_ = folder_.In("job.yaml");
};

TEST_F(DataVerbsTest, InspectTakesADirectoryAJobOrBoth) {
  EXPECT_EQ(Inspect({pets_})["classes"].dump(), R"(["cat","dog"])");
  EXPECT_EQ(Inspect({pets_, "--set", "data.transform.grayscale=true"})["input_shape"][0], 1);
  ASSERT_EQ(Init(pets_).code, 0);
  EXPECT_EQ(Inspect({"-f", job_})["train"]["samples"], 6);
  const TestFolder other;
  EXPECT_EQ(Inspect({WritePets(other, {.train = 5}), "-f", job_, "--all"})["train"]["samples"], 10);
  ExpectRefused({"data", "inspect"}, {{}, "name a data directory"});
  ExpectRefused({"data", "inspect"}, {{folder_.In("absent")}, "absent"});
}

TEST_F(DataVerbsTest, InspectDrawsImagesButNotFeatures) {
  const std::string png = folder_.In("batch.png");
  EXPECT_EQ(Ggctl({"data", "inspect", pets_, "--preview", png}).code, 0);
  EXPECT_THAT(ContentsOf(png), StartsWith("\x89PNG"));
  ExpectRefused({"data", "inspect", WriteRegressionTable(folder_)},
                {{"--preview", png}, "float features"});
}

TEST_F(DataVerbsTest, ConvertPrintsTheDataSection) {
  const std::string out = folder_.In("shards");
  const Result result = Ggctl({"data", "convert", pets_, out, "--samples-per-shard", "4"});
  EXPECT_EQ(result.code, 0) << result.err;
  EXPECT_THAT(result.out, StartsWith("data:\n  format: webdataset\n  path: "));
  EXPECT_THAT(result.err, HasSubstr("6 training and 2 test samples in 3 shards"));
  EXPECT_EQ(Inspect({out})["train"], Inspect({pets_})["train"]);
  EXPECT_EQ(Ggctl({"data", "convert", pets_, "--out", out}).code, 5);
  ExpectRefused({"data", "convert", pets_}, {{pets_ + "/shards"}, "lies inside the source"});
}

TEST_F(DataVerbsTest, InitWritesJobsThatValidateWithoutWarnings) {
  const TestFolder grey, large;
  for (const std::string& data : {pets_, WritePets(grey, {.grey = true}),
                                  WritePets(large, {.side = 80}), WriteRegressionTable(folder_)}) {
    const Result made = Init(data);
    ASSERT_EQ(made.code, 0) << made.err;
    EXPECT_THAT(ContentsOf(job_), Not(HasSubstr("classes:")));
    EXPECT_THAT(OutputOf({"validate", "-f", job_}), HasSubstr("is valid"));
  }
}

TEST_F(DataVerbsTest, AModelFileIsHeldAgainstTheRealData) {
  const Result made = Init(pets_, {"--model", GG_MODELS "/fashion.onnx"});
  ASSERT_EQ(made.code, 0) << made.err;
  EXPECT_THAT(made.err, HasSubstr("the data have 2 classes"));
  ExpectRefused({"validate"}, {{"-f", job_}, "examples/export-resnet18"});
  const Result submitted = Ggctl({"submit", "-f", job_, "--dry-run", "client"});
  EXPECT_EQ(submitted.code, 0) << submitted.err;
  EXPECT_THAT(submitted.err, HasSubstr("warning: spec.model.file: "));
  const Result absent = Ggctl({"validate", "-f", job_, "--set", "data.path=/nonexistent"});
  EXPECT_EQ(absent.code, 0) << absent.err;
  EXPECT_THAT(absent.err, HasSubstr("the data was not checked"));
}

TEST_F(DataVerbsTest, ValidateFindsImagesThatAreTooSmallOrCorrupt) {
  WritePets(folder_, {.grey = true});  // no crop, so only the files tell the size
  ASSERT_EQ(Init(pets_).code, 0);
  ExpectRefused({"validate", "-f", job_},
                {{"--set", "model.name=vgg16"}, "needs images of at least 32 x 32, got 16 x 16"});
  folder_.Write("pets/train/cat/bad.png", "no picture");
  ExpectRefused({"validate"}, {{"-f", job_}, "bad.png: "});
}

}  // namespace
}  // namespace gg
