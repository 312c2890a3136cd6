// SPDX-License-Identifier: Apache-2.0
// What is said of a network of one's own before anything runs.
#include "ggctl/checks/model_checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "ggctl/checks/job_checks.h"
#include "platform/cpu_features.h"
#include "platform/gpu/nvidia.h"
#include "tests/support/ggctl_result.h"

namespace gg {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

// Takes images of 1x28x28, gives 10 values, normalises over the batch.
constexpr char kFashion[] = GG_MODELS "/fashion.onnx";
constexpr char kChecksum[] = "89bcc627ea7a5ab7";

class ModelChecksTest : public ::testing::Test {
 protected:
  void SetUp() override {
    folder_ = std::filesystem::path(::testing::TempDir()) /
              ("gg-model-checks-" + std::to_string(getpid()));
    std::filesystem::create_directory(folder_);
    spec_.name = "job";
    spec_.data.format = "synthetic";
    spec_.model.file = kFashion;
  }
  void TearDown() override { std::filesystem::remove_all(folder_); }

  Findings Check(bool must_be_here = true) {
    Findings found;
    CheckModelFile(must_be_here, spec_, found);
    return found;
  }
  static std::string Only(const std::vector<FieldError>& found) {
    EXPECT_THAT(found, SizeIs(1)) << ToStatus(found);
    return found.empty() ? "" : ToString(found[0]);
  }
  // A job file beside the models.
  std::string Job(const std::string& model, const std::string& rest = "") {
    const std::string path = (folder_ / "job.yaml").string();
    std::ofstream(path) << "apiVersion: gossipgrad.dev/v1\nkind: TrainingJob\nmetadata: {name: "
                           "job}\nspec:\n  model:\n    file: "
                        << model << "\n  data: {format: synthetic}\n"
                        << rest;
    return path;
  }

  std::filesystem::path folder_;
  JobSpec spec_;
};

TEST_F(ModelChecksTest, FrozenLayersAreAskedForUntilTheJobSaysWhich) {
  EXPECT_THAT(Only(Check().warnings), HasSubstr("set spec.optimizer.rate_factors: {"));
  spec_.optimizer.rate_factors = {{"*.bias", 0}};
  EXPECT_THAT(Check().warnings, IsEmpty());
}

TEST_F(ModelChecksTest, WeightsOfAFoldedModelAreNoOutput) {
  spec_.data.shape = {3, 8, 8};
  spec_.data.classes = 5;
  for (const char* file : {GG_MODELS "/convnet-inference.onnx", GG_MODELS "/convnet-new.onnx"}) {
    spec_.model.file = file;
    spec_.model.checksum.clear();
    spec_.model.output = "out.safetensors";
    EXPECT_THAT(Only(Check().errors),
                AllOf(HasSubstr("spec.model.output: "), HasSubstr("folded batch normalisation")));
    spec_.model.output = "out.onnx";
    EXPECT_THAT(Check().errors, IsEmpty());
  }
}

TEST_F(ModelChecksTest, AFileThatFitsGetsItsChecksum) {
  spec_.optimizer.rate_factors = {{"*", 1}};
  for (const bool here : {true, false}) {
    spec_.model.checksum.clear();
    const Findings found = Check(here);
    EXPECT_THAT(found.errors, IsEmpty());
    EXPECT_THAT(found.warnings, IsEmpty());
    EXPECT_EQ(spec_.model.checksum, kChecksum);
  }
}

TEST_F(ModelChecksTest, AnotherFileThanTheOneAskedForIsAnError) {
  spec_.model.checksum = "0000000000000001";
  EXPECT_THAT(Only(Check().errors), AllOf(HasSubstr("spec.model.checksum: is 0000000000000001, "),
                                          HasSubstr(kChecksum), HasSubstr("remove the line")));
}

TEST_F(ModelChecksTest, AFileThatIsNotHereMayBeElsewhere) {
  spec_.model.file = (folder_ / "none.onnx").string();
  EXPECT_THAT(Only(Check().errors),
              AllOf(HasSubstr("spec.model.file: "), HasSubstr("none.onnx: cannot be opened"),
                    HasSubstr("every worker needs the file at this path")));
  const Findings elsewhere = Check(false);
  EXPECT_THAT(elsewhere.errors, IsEmpty());
  EXPECT_THAT(Only(elsewhere.warnings), HasSubstr("were not checked"));
  EXPECT_EQ(spec_.model.checksum, "");
}

TEST_F(ModelChecksTest, WhatCannotBeTrainedIsAnErrorEverywhere) {
  std::ofstream(folder_ / "text.onnx") << "no model";
  for (const bool here : {true, false}) {
    spec_.model.file = (folder_ / "text.onnx").string();
    EXPECT_THAT(Only(Check(here).errors), HasSubstr("text.onnx: is not an ONNX model"));
    spec_.model.file = GG_MODELS "/unread.onnx";
    EXPECT_THAT(Only(Check(here).errors),
                AllOf(HasSubstr("unread.onnx: node \"determinant\" (Det)"),
                      HasSubstr("docs/formats/onnx.md")));
    spec_.model.file = folder_.string();
    EXPECT_THAT(Only(Check(here).errors), HasSubstr("is not a regular file"));
  }
}

TEST_F(ModelChecksTest, TheDataMustHaveItsShapeAndClasses) {
  spec_.data.shape = {3, 28, 28};
  EXPECT_THAT(Only(Check().errors),
              HasSubstr("the model takes samples of 1x28x28, the data are 3x28x28"));
  spec_.data.shape = {1, 28, 28};
  spec_.data.classes = 7;
  EXPECT_THAT(Only(Check().errors),
              HasSubstr("gives 10 values for each sample, the data have 7 classes"));
  spec_.data.format = "cifar100";
  EXPECT_THAT(Only(Check().errors), HasSubstr("the data are 3x32x32"));
  // Of what only the files say nothing is said.
  spec_.data.format = "idx";
  spec_.data.classes = 10;
  EXPECT_THAT(Check().errors, IsEmpty());
}

TEST_F(ModelChecksTest, OneSampleHasNoVariance) {
  spec_.train.batch_size = 1;
  EXPECT_THAT(Check().errors, IsEmpty()) << "it normalises images, a sample has many values";
  spec_.model.checksum.clear();
  spec_.model.file = (folder_ / "lenet-bn.onnx").string();
  EXPECT_EQ(Ggctl({"model", "export", "zoo:lenet-bn", "-o", spec_.model.file}).code, 0);
  EXPECT_THAT(Only(Check().errors),
              HasSubstr("spec.train.batch_size: lenet-bn.onnx normalises over the batch, and one "
                        "sample has no variance; use a batch of at least 2"));
}

TEST_F(ModelChecksTest, WhatAnExportLostIsWarnedOf) {
  spec_.model.file = GG_MODELS "/convnet-inference.onnx";
  spec_.data.shape = {3, 8, 8};
  spec_.data.classes = 5;
  const Findings found = Check();
  EXPECT_THAT(found.errors, IsEmpty());
  ASSERT_THAT(found.warnings, Not(IsEmpty()));
  EXPECT_EQ(found.warnings[0].path, "spec.model.file");
  EXPECT_THAT(found.warnings[0].suggestion, HasSubstr("docs/formats/onnx.md"));
}

TEST_F(ModelChecksTest, ALossThatDoesNotGoWithTheLastFunctionIsWarnedOf) {
  spec_.model.file = GG_MODELS "/auxiliary.onnx";
  spec_.data.format = "idx";
  spec_.data.classes = 5;
  spec_.model.loss = "binary-cross-entropy";
  const Findings found = Check();
  EXPECT_THAT(found.errors, IsEmpty()) << ToStatus(found.errors);
  EXPECT_THAT(ToString(found.warnings.at(0)), AllOf(HasSubstr("spec.model.file: Output "),
                                                    HasSubstr("takes its values for logits")));
}

TEST_F(ModelChecksTest, EveryVerbShowsItAtTheFieldAndStartsNothing) {
  const std::string job = Job("unread.onnx");
  std::filesystem::copy_file(GG_MODELS "/unread.onnx", folder_ / "unread.onnx");
  const std::string bin = (folder_ / "bin").string();  // without programs
  for (const Result& result :
       {Ggctl({"validate", "-f", job}), Ggctl({"local", "run", "-f", job, "--bin-dir", bin}),
        Ggctl({"compare", "-f", job, "--algorithms", "sgp", "--bin-dir", bin}),
        Ggctl({"submit", "-f", job, "--dry-run", "client"})}) {
    EXPECT_EQ(result.code, 2);
    EXPECT_THAT(result.err, HasSubstr("job.yaml:6:11: error: spec.model.file: "));
    EXPECT_THAT(result.err, HasSubstr("(Det)"));
    EXPECT_THAT(result.err, Not(HasSubstr("gg-coordinator")));
  }
}

TEST_F(ModelChecksTest, ValidateShowsTheChecksumOfAGoodFile) {
  std::filesystem::copy_file(kFashion, folder_ / "net.onnx");
  const Result result = Ggctl({"validate", "-f", Job("net.onnx"), "-o", "json"});
  EXPECT_EQ(result.code, 0) << result.err;
  const auto model = nlohmann::json::parse(result.out)["spec"]["model"];
  EXPECT_EQ(model["checksum"], kChecksum);
  EXPECT_EQ(model["file"], (folder_ / "net.onnx").string());
}

TEST_F(ModelChecksTest, AMissingFileEndsWhatRunsHere) {
  const std::string job = Job("none.onnx");
  const Result here = Ggctl({"local", "run", "-f", job});
  EXPECT_EQ(here.code, 2);
  EXPECT_THAT(here.err, HasSubstr("job.yaml:6:11: error: spec.model.file: "));
  const Result elsewhere = Ggctl({"submit", "-f", job, "--dry-run", "client"});
  EXPECT_EQ(elsewhere.code, 0);
  EXPECT_THAT(elsewhere.err, HasSubstr("every worker needs the file at this path"));
}

TEST_F(ModelChecksTest, ThePrecisionIsOneOfThisProcessor) {
  spec_.model.file.clear();
  spec_.train.precision = "bf16";
  for (const char* device : {"auto", "onednn", "reference"}) {
    spec_.workers.device = device;
    const bool never = spec_.workers.device == "reference";
    const bool works = MultipliesBfloat16() && !never;
    const Findings here = CheckOnThisMachine({.here = true}, spec_);
    const Findings elsewhere = CheckOnThisMachine({}, spec_);
    EXPECT_THAT(here.errors, SizeIs(works ? 0 : 1)) << device;
    EXPECT_THAT(here.warnings, IsEmpty()) << device;
    EXPECT_THAT(elsewhere.errors, SizeIs(never ? 1 : 0)) << device;
    EXPECT_THAT(elsewhere.warnings, SizeIs(works || never ? 0 : 1)) << device;
  }
}

TEST_F(ModelChecksTest, PatternsAreOfParametersThatTheNetworkHas) {
  spec_.model.file.clear();
  spec_.model.name = "mlp";
  spec_.model.hidden = {8, 8};
  spec_.optimizer.weight_decays = {{"*.bias", 0}, {"fc3.weight", 1}};
  EXPECT_THAT(CheckOnThisMachine({}, spec_).errors, IsEmpty());
  spec_.optimizer.rate_factors = {{"fc4.*", 2}};
  const Findings found = CheckOnThisMachine({}, spec_);
  ASSERT_THAT(found.errors, SizeIs(1));
  EXPECT_EQ(found.errors[0].path, "spec.optimizer.rate_factors");
  EXPECT_THAT(found.errors[0].message,
              HasSubstr("\"fc4.*\" matches no parameter; the parameters are fc1.weight"));
}

TEST_F(ModelChecksTest, NoProcessorComputesInFp16OrTf32) {
  spec_.model.file.clear();
  for (const std::string precision : {"fp16", "tf32"}) {
    spec_.train.precision = precision;
    for (const char* device : {"auto", "onednn", "reference"}) {
      spec_.workers.device = device;
      for (const bool here : {false, true}) {
        const Findings found = CheckOnThisMachine({.here = here}, spec_);
        ASSERT_THAT(found.errors, SizeIs(1)) << device;
        EXPECT_EQ(found.errors[0].path, "spec.train.precision");
        EXPECT_THAT(found.errors[0].message, HasSubstr("does not compute in " + precision));
      }
    }
  }
}

TEST_F(ModelChecksTest, DeviceCudaNeedsADriverWhereTheJobRuns) {
  spec_.model.file.clear();
  spec_.workers.device = "cuda";
  for (const char* precision : {"fp32", "bf16"}) {
    spec_.train.precision = precision;
    const Findings here = CheckOnThisMachine({.here = true}, spec_);
    ASSERT_THAT(here.errors, SizeIs(HasNvidiaDriver() ? 0 : 1));
    if (!here.errors.empty()) {
      EXPECT_EQ(here.errors[0].path, "spec.workers.device");
    }
    EXPECT_THAT(CheckOnThisMachine({}, spec_).errors, IsEmpty());
  }
}

}  // namespace
}  // namespace gg
