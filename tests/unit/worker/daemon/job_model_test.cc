// SPDX-License-Identifier: Apache-2.0
//
// What a job says of its network: a file of one's own, the precision, and where the trained model goes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/base/casts.h"
#include "core/spec/model_rules.h"
#include "kernels/device.h"
#include "kernels/tensor.h"
#include "model/initial.h"
#include "model/onnx/reader.h"
#include "model/onnx/writer.h"
#include "model/ops/elementwise.h"
#include "model/safetensors/weights.h"
#include "model/zoo/zoo.h"
#include "platform/file.h"
#include "tests/support/onnx_bytes.h"
#include "tests/support/test_files.h"
#include "tests/unit/worker/daemon/job_worker.h"

namespace gg {
namespace {

using gossipgrad::v1::WorkerMessage;
using ::testing::HasSubstr;

// A worker that has said what it prepared, begun and finished.
WorkerMessage RunToTheEnd(Alone& one, const JobSpec& spec) {
  one.worker.orders().Assign(Assignment(spec, one.view, 0));
  const WorkerMessage prepared = one.worker.Next();
  if (!prepared.has_prepared()) return prepared;
  one.worker.orders().Begin(BeginOf("job-1", 1));
  return one.worker.NextBut(IsEpoch);
}

class JobRunnerModel : public ::testing::Test {
 protected:
  std::string In(const std::string& name) const { return folder_.In(name); }

  // An mlp as a file, and the job that trains it.
  JobSpec OwnModel(uint64_t seed = 5) {
    auto graph =
        model::MakeZooModel("mlp", {.input = {1, 6, 6}, .classes = 3, .hidden = {8}}).value();
    EXPECT_TRUE(model::GiveInitialValues(seed, &graph).ok());
    EXPECT_TRUE(platform::WriteFile(In("own.onnx"), model::WriteOnnx(graph).value()).ok());
    JobSpec spec = SmallJob();
    spec.model.file = In("own.onnx");
    return spec;
  }
  static gossipgrad::v1::Prepared PreparedFor(const JobSpec& spec) {
    Alone one;
    one.worker.orders().Assign(Assignment(spec, one.view, 0));
    const WorkerMessage message = one.worker.Next();
    EXPECT_TRUE(message.has_prepared()) << message.ShortDebugString();
    return message.prepared();
  }
  static gossipgrad::v1::Failed Refused(const JobSpec& spec) {
    Alone one;
    one.worker.orders().Assign(Assignment(spec, one.view, 0));
    const WorkerMessage message = one.worker.Next();
    EXPECT_TRUE(message.has_failed()) << message.ShortDebugString();
    return message.failed();
  }
  // By name.
  std::map<std::string, std::vector<float>> Weights(const std::string& path) {
    auto graph =
        model::MakeZooModel("mlp", {.input = {1, 6, 6}, .classes = 3, .hidden = {8}}).value();
    const absl::Status read =
        model::AssignWeights(platform::ReadFile(path, int64_t{1} << 20).value(), &graph);
    EXPECT_TRUE(read.ok()) << read;
    std::map<std::string, std::vector<float>> weights;
    for (const model::Parameter& p : graph.parameters) weights[p.name] = *p.values;
    return weights;
  }

  const TestFolder folder_;
};

TEST_F(JobRunnerModel, AFileBeginsWithItsWeightsOrWithTheSeedsAsTheJobSays) {
  JobSpec spec = OwnModel();
  const auto as_file = PreparedFor(spec);
  EXPECT_NE(as_file.model_file_checksum(), 0u);
  spec.train.seed = 99;
  EXPECT_EQ(PreparedFor(spec).model_fingerprint(), as_file.model_fingerprint());

  spec.model.initial = "random";
  const auto drawn = PreparedFor(spec);
  EXPECT_EQ(drawn.model_file_checksum(), as_file.model_file_checksum());
  EXPECT_NE(drawn.model_fingerprint(), as_file.model_fingerprint());
  spec.train.seed = 100;
  EXPECT_NE(PreparedFor(spec).model_fingerprint(), drawn.model_fingerprint());
  // As the network of the zoo that it is.
  JobSpec named = SmallJob();
  named.train.seed = 100;
  EXPECT_EQ(PreparedFor(named).model_fingerprint(), PreparedFor(spec).model_fingerprint());
  EXPECT_EQ(PreparedFor(named).model_file_checksum(), 0u);
}

TEST_F(JobRunnerModel, WeightsThatPyTorchCouldNotLoadAreRefusedBeforeTraining) {
  JobSpec spec = OwnModel();
  auto graph = model::ReadOnnxFile(spec.model.file, {}).value().graph;
  graph.parameters[0].name = "onnx::MatMul_7";
  ASSERT_TRUE(platform::WriteFile(spec.model.file, model::WriteOnnx(graph).value()).ok());
  spec.model.output = In("trained.safetensors");
  EXPECT_THAT(Refused(spec).ShortDebugString(), HasSubstr("renamed or transposed weights"));
  spec.model.output = In("trained.onnx");
  EXPECT_NE(PreparedFor(spec).model_file_checksum(), 0u);
}

// A file that ends in a sigmoid trains under binary cross-entropy as the network of the zoo, which has none: once.
TEST_F(JobRunnerModel, TheLossOfAFilesNetworkIsThatOfTheJob) {
  JobSpec spec = OwnModel();
  auto graph = model::ReadOnnxFile(spec.model.file, {}).value().graph;
  const model::ValueId logits = graph.heads[0].value;
  graph.heads[0].value = static_cast<model::ValueId>(graph.values.size());
  graph.values.push_back("probabilities");
  graph.nodes.push_back({.name = "sigmoid",
                         .op = std::make_shared<model::Unary>(
                             model::UnaryOptions{.kind = model::UnaryOptions::kSigmoid}),
                         .inputs = {logits},
                         .outputs = {graph.heads[0].value}});
  ASSERT_TRUE(platform::WriteFile(spec.model.file, model::WriteOnnx(graph).value()).ok());
  spec.model.initial = "random";
  JobSpec named = SmallJob();
  std::set<uint64_t> trained;
  for (const char* loss : {"binary-cross-entropy", "softmax-cross-entropy"}) {
    spec.model.loss = named.model.loss = loss;
    Alone one, other;
    const uint64_t of_file = RunToTheEnd(one, spec).finished().model_checksum();
    const uint64_t of_zoo = RunToTheEnd(other, named).finished().model_checksum();
    EXPECT_NE(of_file, 0u);
    EXPECT_EQ(of_file == of_zoo, spec.model.loss == "binary-cross-entropy");
    trained.insert({of_file, of_zoo});
  }
  EXPECT_EQ(trained.size(), 3u);
}

TEST_F(JobRunnerModel, AnotherFileIsRefusedWithBothChecksums) {
  JobSpec spec = OwnModel();
  const std::string own = ChecksumText(PreparedFor(spec).model_file_checksum());
  spec.model.checksum = own;
  EXPECT_NE(PreparedFor(spec).model_file_checksum(), 0u);
  OwnModel(/*seed=*/6);
  const auto failed = Refused(spec);
  EXPECT_EQ(failed.code(), static_cast<int>(absl::StatusCode::kInvalidArgument));
  EXPECT_THAT(failed.message(), HasSubstr(spec.model.file + " has checksum "));
  EXPECT_THAT(failed.message(), HasSubstr("the job was submitted for one with checksum " + own +
                                          ": every worker needs the same file at this path"));
}

TEST_F(JobRunnerModel, AFileThatIsNotThereOrDoesNotFitIsRefused) {
  JobSpec spec = OwnModel();
  spec.model.file = In("none.onnx");
  auto failed = Refused(spec);
  EXPECT_EQ(failed.code(), static_cast<int>(absl::StatusCode::kNotFound));
  EXPECT_THAT(failed.message(), HasSubstr("every worker needs the file of spec.model.file"));
  spec = OwnModel();
  spec.data.shape = {1, 6, 7};
  failed = Refused(spec);
  EXPECT_EQ(failed.code(), static_cast<int>(absl::StatusCode::kInvalidArgument));
  EXPECT_THAT(failed.message(), HasSubstr("takes samples of 1x6x6, the data are 1x6x7"));
  spec = OwnModel();
  spec.data.classes = 4;
  EXPECT_THAT(Refused(spec).message(), HasSubstr("gives 3 values for each sample"));
}

TEST_F(JobRunnerModel, TheTrainedModelIsWrittenUnderItsNames) {
  JobSpec spec = OwnModel();
  spec.model.output = In("trained.safetensors");
  std::ofstream(spec.model.output) << "of an earlier job";
  Alone one;
  const WorkerMessage finished = RunToTheEnd(one, spec);
  ASSERT_TRUE(finished.has_finished()) << finished.ShortDebugString();
  const auto trained = Weights(spec.model.output);
  spec.model.output = In("trained.onnx");
  Alone again;
  EXPECT_EQ(RunToTheEnd(again, spec).finished().model_checksum(),
            finished.finished().model_checksum());
  const auto read = model::ReadOnnxFile(spec.model.output, {});
  ASSERT_TRUE(read.ok()) << read.status();
  ASSERT_EQ(read->graph.parameters.size(), trained.size());
  for (const model::Parameter& p : read->graph.parameters) {
    EXPECT_EQ(*p.values, trained.at(p.name)) << p.name;
  }
  const auto own = model::ReadOnnxFile(In("own.onnx"), {}).value();
  EXPECT_NE(*own.graph.parameters[0].values, trained.at(own.graph.parameters[0].name));
}

TEST_F(JobRunnerModel, APlaceWhereNothingCanBeWrittenEndsTheJobBeforeItTrains) {
  JobSpec spec = SmallJob();
  spec.model.output = In("none/trained.safetensors");
  auto failed = Refused(spec);
  EXPECT_EQ(failed.code(), static_cast<int>(absl::StatusCode::kInvalidArgument));
  EXPECT_THAT(failed.message(), HasSubstr("spec.model.output: there is no directory "));
  std::filesystem::create_directory(In("folder.onnx"));
  spec.model.output = In("folder.onnx");
  EXPECT_THAT(Refused(spec).message(), HasSubstr("is not a regular file"));
  // Its permissions say otherwise.
  spec.model.output = "/proc/trained.safetensors";
  EXPECT_THAT(Refused(spec).message(), HasSubstr("spec.model.output"));
}

TEST_F(JobRunnerModel, OnlyRankZeroWrites) {
  auto wire = MakeInprocNetwork();
  TestWorker a(*wire, "a"), b(*wire, "b");
  const View view{1, {a.member(), b.member()}};
  JobSpec spec = SmallJob();
  spec.model.output = In("trained.safetensors");
  JobSpec elsewhere = spec;  // where rank 1 runs there is no such folder
  elsewhere.model.output = In("none/trained.safetensors");
  a.orders().Assign(Assignment(spec, view, 0));
  b.orders().Assign(Assignment(elsewhere, view, 1));
  EXPECT_TRUE(a.Next().has_prepared());
  EXPECT_TRUE(b.Next().has_prepared());
  a.orders().Begin(BeginOf("job-1", 1));
  b.orders().Begin(BeginOf("job-1", 1));
  EXPECT_TRUE(a.NextBut(IsEpoch).has_finished());
  EXPECT_TRUE(b.NextBut(IsEpoch).has_finished());
  EXPECT_TRUE(std::filesystem::exists(spec.model.output));
}

// Weights that bf16 does not have travel and are kept: the exchange and the arena are fp32 whatever layers compute in.
TEST_F(JobRunnerModel, InBf16TheWeightsStayFp32) {
  const auto device = MakeDevice("onednn", {});
  if (!device.ok()) GTEST_SKIP() << device.status();
  if (!(*device)->Supports(DataType::kBfloat16)) {
    GTEST_SKIP() << "device onednn does not compute in bf16 on this CPU";
  }
  uint64_t sent[2] = {};
  for (const bool half : {false, true}) {
    auto wire = MakeInprocNetwork();
    TestWorker a(*wire, "a"), b(*wire, "b");
    const View view{1, {a.member(), b.member()}};
    JobSpec spec = SmallJob();
    spec.train.precision = half ? "bf16" : "fp32";
    spec.workers.device = "onednn";
    spec.model.output = In(spec.train.precision + ".safetensors");
    a.orders().Assign(Assignment(spec, view, 0));
    b.orders().Assign(Assignment(spec, view, 1));
    const auto first = a.Next();
    ASSERT_TRUE(first.has_prepared()) << first.ShortDebugString();
    ASSERT_TRUE(b.Next().has_prepared());
    a.orders().Begin(BeginOf("job-1", 1));
    b.orders().Begin(BeginOf("job-1", 1));
    const auto fa = a.NextBut(IsEpoch).finished(), fb = b.NextBut(IsEpoch).finished();
    EXPECT_EQ(fa.model_checksum(), fb.model_checksum());
    sent[half ? 1 : 0] = fa.sent_bytes();
  }
  EXPECT_EQ(sent[0], sent[1]);
  const auto full = Weights(In("fp32.safetensors")), half = Weights(In("bf16.safetensors"));
  EXPECT_NE(full, half) << "layers computed in another precision";
  size_t finer = 0, count = 0;
  for (const auto& [name, values] : half) {
    for (const float value : values) {
      finer += (absl::bit_cast<uint32_t>(value) & 0xffffu) != 0 ? 1u : 0u;
      ++count;
    }
  }
  EXPECT_GT(finer, count * 9 / 10);
}

}  // namespace
}  // namespace gg
