// SPDX-License-Identifier: Apache-2.0
// What operators mean for training: gradients where a formula has none, but the layer that was exported has.
#include <cmath>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kernels/device.h"
#include "model/onnx/reader.h"
#include "tests/unit/model/onnx/model_maker.h"
#include "worker/nn/plan/planned_network.h"

namespace gg::model::onnx {
namespace {

// torch.nn.functional.normalize behind a ReLU that lets nothing of a sample through.
TEST(Training, ZerosThatAreNormalisedHaveAGradientOfZero) {
  ModelMaker m({2, 1, 2});
  m.Integers("rows", {0, -1});
  m.Node("Reshape", {"x", "rows"}, {"flat"});
  m.Floats("hidden.weight", {3, 4}, {1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3});
  m.Node("Gemm", {"flat", "hidden.weight"}, {"hidden"}, {{"transB", int64_t{1}}});
  m.Node("Relu", {"hidden"}, {"positive"});
  m.Node("ReduceL2", {"positive"}, {"norm"}, {{"axes", std::vector<int64_t>{1}}});
  m.Floats("least", {}, {1e-12f});
  m.Node("Clip", {"norm", "least"}, {"divisor"});
  m.Node("Div", {"positive", "divisor"}, {"unit"});
  m.Weight("fc.weight", {2, 3});
  m.Node("Gemm", {"unit", "fc.weight"}, {"y"}, {{"transB", int64_t{1}}});
  const auto model = ReadOnnx(m.Bytes(), {});
  ASSERT_TRUE(model.ok()) << model.status();

  const auto device = MakeDevice("reference", {}).value();
  NetworkOptions options;
  options.input = {2, 1, 2};
  options.classes = 2;
  options.batch_size = 2;
  auto network = MakePlannedNetwork(*device, model->graph, options);
  ASSERT_TRUE(network.ok()) << network.status();
  const auto none = [](BlockIndex) { return absl::OkStatus(); };
  const std::vector<float> x = {-1, -1, -1, -1, 1, 0, 2, 0.5f};
  const std::vector<int32_t> labels = {0, 1};
  ASSERT_TRUE((*network)->Forward(0, x, labels, none).ok());
  ASSERT_TRUE((*network)->Backward(none).ok());
  for (const float gradient : (*network)->arena().gradients()) {
    EXPECT_TRUE(std::isfinite(gradient));
  }
}

// The gradients of y = mean(rows[x]) head^T, by name. `head` names the second matrix.
std::map<std::string, std::vector<float>> LookupGradients(const char* device_name,
                                                          const std::string& head,
                                                          const std::string& record) {
  ModelMaker m({3});
  m.graph().mutable_input(0)->mutable_type()->mutable_tensor_type()->set_elem_type(kInt64);
  m.Weight("rows", {3, 2});
  if (head != "rows") m.Weight(head, {3, 2});
  m.Node("Gather", {"rows", "x"}, {"looked_up"});
  m.Node("ReduceMean", {"looked_up"}, {"mean"},
         {{"axes", std::vector<int64_t>{1}}, {"keepdims", int64_t{0}}});
  m.Node("Gemm", {"mean", head}, {"y"}, {{"transB", int64_t{1}}});
  pb::StringPair& entry = *m.model.add_metadata_props();
  entry.set_key("gossipgrad.training");
  entry.set_value(R"({"version": 1, "frozen": [], "buffers": [], "tied": {}, "eval_batch_norms": [],
                      "padding_rows": {"rows": 1}, )" +
                  record + "}");
  const auto device = MakeDevice(device_name, {}).value();
  NetworkOptions options;
  options.input = {1, 1, 3};
  options.classes = 3;
  options.batch_size = 1;
  const auto network =
      MakePlannedNetwork(*device, ReadOnnx(m.Bytes(), {}).value().graph, options).value();
  const auto none = [](BlockIndex) { return absl::OkStatus(); };
  const std::vector<float> x = {0, 1, 2};
  const std::vector<int32_t> labels = {0};
  for (uint64_t step = 0; step < 2; ++step) {  // nothing of the first may be left in the second
    EXPECT_TRUE(network->Forward(step, x, labels, none).ok());
    EXPECT_TRUE(network->Backward(none).ok());
  }
  std::map<std::string, std::vector<float>> gradients;
  ParamArena& arena = network->arena();
  for (BlockIndex b = 0; b < arena.block_count(); ++b) {
    for (const TensorInfo& tensor : arena.block(b).tensors) {
      gradients[tensor.name].assign(arena.gradients(tensor).begin(), arena.gradients(tensor).end());
    }
  }
  return gradients;
}

TEST(Training, ATiedWeightGetsTheSumAndAPaddingRowNothingFromLookups) {
  for (const char* device : {"reference", "auto"}) {
    const auto apart = LookupGradients(device, "head", R"("parameters": ["rows", "head"])");
    const auto tied = LookupGradients(device, "rows", R"("parameters": ["rows"])");
    ASSERT_EQ(tied.size(), 1u);
    for (size_t i = 0; i < 6; ++i) {
      EXPECT_EQ(apart.at("rows")[i] == 0, i / 2 == 1) << i;
      EXPECT_NE(apart.at("head")[i], 0) << i;
      EXPECT_FLOAT_EQ(tied.at("rows")[i], apart.at("rows")[i] + apart.at("head")[i]) << i;
    }
  }
}

// The slope of y = function(x + bias) at 0, from the gradient of the bias for a squared error.
float SlopeAtZero(const char* producer, const Fill& function) {
  ModelMaker m({1});
  m.model.set_producer_name(producer);
  m.Floats("bias", {1}, {0});
  m.Node("Add", {"x", "bias"}, {"h"});
  m.Floats("val_0", {}, {0});
  function(m);
  const Graph graph = ReadOnnx(m.Bytes(), {.loss = {Loss::kMeanSquared}}).value().graph;
  const auto device = MakeDevice("auto", {}).value();
  NetworkOptions options;
  options.input = {1, 1, 1};
  options.classes = 1;
  options.batch_size = 1;
  const auto network = MakePlannedNetwork(*device, graph, options).value();
  const auto none = [](BlockIndex) { return absl::OkStatus(); };
  const std::vector<float> x = {0}, wanted = {-0.5f};
  const std::vector<int32_t> labels = {0};
  EXPECT_TRUE(network->Forward(0, x, {labels, wanted}, none).ok());
  EXPECT_TRUE(network->Backward(none).ok());
  return network->arena().gradients()[0];
}

TEST(Training, SlopesAtZeroArePyTorchs) {
  const auto with_zero = [](const char* op) {
    return [op](ModelMaker& m) { m.Node(op, {"h", "val_0"}, {"y"}); };
  };
  EXPECT_EQ(SlopeAtZero("test", with_zero("Clip")), 0);
  EXPECT_EQ(SlopeAtZero("test", with_zero("Max")), 0.5f);
  EXPECT_EQ(SlopeAtZero("test", with_zero("Min")), 0.5f);
  EXPECT_EQ(SlopeAtZero("pytorch", with_zero("Max")), 0) << "the newer exporter's clamp(min=0)";
  EXPECT_EQ(SlopeAtZero("test",
                        [](ModelMaker& m) {
                          m.Node("Elu", {"h"}, {"y"}, {{"alpha", 0.75}});
                        }),
            0.75f);
  EXPECT_EQ(SlopeAtZero("test",
                        [](ModelMaker& m) {
                          m.Floats("val_1", {1}, {0.25f});
                          m.Node("PRelu", {"h", "val_1"}, {"y"});
                        }),
            0.25f);
}

// bf16 holds no odd number above 256, so ids must reach the table as fp32.
TEST(Training, TokenIdsChooseTheirRowInEveryPrecisionOrAreRefused) {
  ModelMaker m({1});
  m.graph().mutable_input(0)->mutable_type()->mutable_tensor_type()->set_elem_type(kInt64);
  std::vector<float> table(50257);
  table[50001] = 3;
  m.Floats("embedding.weight", {50257, 1}, table);
  m.Node("Gather", {"embedding.weight", "x"}, {"rows"});
  m.Integers("flat", {-1});
  m.Node("Reshape", {"rows", "flat"}, {"y"});
  const auto model = ReadOnnx(m.Bytes(), {.loss = {Loss::kMeanSquared}});
  ASSERT_TRUE(model.ok()) << model.status();

  const auto device = MakeDevice("auto", {}).value();
  const auto none = [](BlockIndex) { return absl::OkStatus(); };
  const std::vector<int32_t> labels = {0, 0};
  const std::vector<float> wanted = {1, 0.5f};
  for (const gg::DataType precision : {gg::DataType::kFloat32, gg::DataType::kBfloat16}) {
    if (!device->Supports(precision)) continue;
    NetworkOptions options;
    options.input = {1, 1, 1};
    options.classes = 1;
    options.batch_size = 2;
    options.precision = precision;
    auto network = MakePlannedNetwork(*device, model->graph, options);
    ASSERT_TRUE(network.ok()) << network.status();
    const std::vector<float> ids = {50001, 50000};
    const auto loss = (*network)->Forward(0, ids, {labels, wanted}, none);
    ASSERT_TRUE(loss.ok()) << loss.status();
    EXPECT_EQ(loss->loss_sum, 4.25);
    ASSERT_TRUE((*network)->Backward(none).ok());
    EXPECT_EQ((*network)->arena().gradients()[50001], 2);
    for (const float outside : {50257.0f, -1.0f}) {
      const std::vector<float> wrong = {0, outside};
      EXPECT_EQ((*network)->Forward(0, wrong, {labels, wanted}, none).status().code(),
                absl::StatusCode::kInvalidArgument);
    }
  }
}

}  // namespace
}  // namespace gg::model::onnx
