// SPDX-License-Identifier: Apache-2.0
// The job file that `ggctl init` writes.
#include "ggctl/input/new_job.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "ggctl/input/model_facts.h"
#include "ggctl/jobfile/job_file.h"
#include "tests/support/ggctl_result.h"
#include "tests/unit/ggctl/data/sample_files.h"
#include "tests/unit/ggctl/golden.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

// MNIST's form: images of 16 x 16, of which the upper half is white, with labels 0 to 2.
class IdxFolder {
 public:
  IdxFolder() {
    std::filesystem::create_directories(path());
    for (const char* split : {"train", "t10k"}) {
      const std::string base = path() + "/" + split;
      std::ofstream images(base + "-images-idx3-ubyte", std::ios::binary);
      images << std::string("\0\0\x08\x03\0\0\0\x03\0\0\0\x10\0\0\0\x10", 16);
      for (int i = 0; i < 3; ++i) images << std::string(128, '\xff') << std::string(128, '\0');
      std::ofstream(base + "-labels-idx1-ubyte", std::ios::binary)
          << std::string("\0\0\x08\x01\0\0\0\x03\0\x01\x02", 11);
    }
  }
  ~IdxFolder() { std::filesystem::remove_all(path()); }
  std::string path() const {
    return ::testing::TempDir() + "gg-Own Images." + std::to_string(getpid());
  }
};

JobFile Parsed(const std::string& text) {
  JobFileInput input;
  input.name = "job.yaml";
  input.text = text;
  return ParseJobFile(input);
}

// It keeps the fields that are fixed against tuning, of which a new job must have none.
JobSpec ValuesOf(JobSpec spec) {
  spec.chosen.clear();
  return spec;
}

TEST(NewJob, DescribesTheDataInAFolder) {
  const IdxFolder data;
  const auto job = MakeNewJob({.name = "", .model = "", .data = data.path(), .workers = 3});
  ASSERT_TRUE(job.ok()) << job.status();
  const JobSpec* const spec = &job->spec;
  EXPECT_EQ(spec->data.format, "idx");
  EXPECT_EQ(spec->data.classes, 3);
  EXPECT_EQ(spec->data.mean, std::vector{0.5});
  EXPECT_EQ(spec->data.stddev, std::vector{0.5});
  EXPECT_EQ(spec->model.name, "lenet");
  EXPECT_EQ(spec->train.epochs, 10);
  EXPECT_EQ(spec->workers.min, 3);
  EXPECT_EQ(spec->workers.max, 3);
  EXPECT_EQ(spec->name, "gg-own-images-" + std::to_string(getpid()) + "-lenet");
  const JobFile file = Parsed(NewJobFile(*spec));
  ASSERT_TRUE(file.ok()) << NewJobFile(*spec);
  EXPECT_TRUE(file.warnings.empty());
  EXPECT_EQ(ValuesOf(file.spec), *spec);
}

TEST(NewJob, TakesTheUsualDataWhereItIsThere) {
  const IdxFolder data;
  EXPECT_EQ(MakeNewJob({}, data.path())->spec.data.path, data.path());
  const auto job = MakeNewJob({}, "/nonexistent");
  ASSERT_TRUE(job.ok()) << job.status();
  const JobSpec* const spec = &job->spec;
  EXPECT_EQ(spec->data.format, "synthetic");
  EXPECT_EQ(ValuesOf(Parsed(NewJobFile(*spec)).spec), *spec);
  EXPECT_THAT(MakeNewJob({.name = "", .model = "", .data = "/nonexistent", .workers = {}})
                  .status()
                  .message(),
              HasSubstr("/nonexistent"));
}

TEST(NewJob, TheFileKeepsTheRecipeForFineTuning) {
  const TestFolder folder;
  // Training moves the scales of a batch normalisation away from 1.
  const std::string ones("\0\0\x80\x3f\0\0\x80\x3f", 8);
  const std::string moved("\0\0\x80\x3f\0\0\x81\x3f", 8);
  folder.Write("net.onnx",
               absl::StrReplaceAll(Slurp(GG_MODELS "/fashion.onnx"),
                                   {{"classifier.bias", "classifier\"#ias"}, {ones, moved}}));
  auto job = MakeNewJob(
      {.name = "", .model = folder.In("net.onnx"), .data = WritePets(folder), .workers = 1});
  ASSERT_TRUE(job.ok()) << job.status();
  JobSpec& spec = job->spec;
  EXPECT_EQ(spec.optimizer.name, "adamw");
  // The patterns of a new last layer must survive the file too.
  const ModelFacts facts = FactsOfModel(model::ReadOnnxFile(folder.In("net.onnx"), {}).value());
  EXPECT_THAT(facts.last_layer, ::testing::ElementsAre("classifier.weight", "classifier??ias"));
  for (const std::string& pattern : facts.last_layer) spec.optimizer.rate_factors[pattern] = 10;
  spec.data.transform.crop_scale = {0.5, 1};
  const JobFile file = Parsed(NewJobFile(spec));
  ASSERT_TRUE(file.ok()) << NewJobFile(spec);
  EXPECT_EQ(ValuesOf(file.spec), spec);
}

TEST(Init, WritesAFileThatIsValidAndReplacesNone) {
  const std::string file = ::testing::TempDir() + "/gg-init-" + std::to_string(getpid()) + ".yaml";
  const std::vector<std::string> init = {"init", "--data", "synthetic", "--out", file};
  const Result made = Ggctl(init);
  EXPECT_EQ(made.code, 0) << made.err;
  EXPECT_THAT(made.err, HasSubstr("ggctl submit -f " + file));
  EXPECT_EQ(OutputOf({"validate", "-f", file, "-o", "name"}), "job/synthetic-lenet\n");
  EXPECT_EQ(Ggctl(init).code, 5);
  EXPECT_EQ(Ggctl(Joined(init, {"--force", "--model", "mlp"})).code, 0);
  EXPECT_THAT(Slurp(file), HasSubstr("name: mlp"));
  std::filesystem::remove(file);
  ExpectGolden(GG_TESTDATA "/init.yaml", OutputOf({"init", "--data", "synthetic", "--out", "-"}));
}

TEST(Init, SaysWhatIsWrongOfAModel) {
  const Result result = Ggctl({"init", "--data", "synthetic", "--model", "lenett", "--out", "-"});
  EXPECT_EQ(result.code, 2);
  EXPECT_EQ(result.out, "");
  EXPECT_THAT(result.err, HasSubstr("did you mean \"lenet\"?"));
}

}  // namespace
}  // namespace gg
