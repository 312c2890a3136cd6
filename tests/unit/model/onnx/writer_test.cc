// SPDX-License-Identifier: Apache-2.0
// What is written is read as the same network. That other programs compute it alike: scripts/check-onnx.
#include "model/onnx/writer.h"

#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <limits>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "model/builder.h"
#include "model/initial.h"
#include "model/onnx/reader.h"
#include "model/zoo/zoo.h"
#include "platform/file.h"
#include "tests/support/onnx_bytes.h"
#include "tests/unit/model/onnx/model_maker.h"
#include "tests/unit/model/ops_fixture.h"

namespace gg::model {
namespace {

using onnx::LinesOf;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr uint64_t kSeed = 3;

Graph Valued(Graph graph) {
  EXPECT_TRUE(GiveInitialValues(kSeed, &graph).ok());
  return graph;
}

OnnxModel WriteAndRead(const Graph& graph) {
  const auto bytes = WriteOnnx(graph);
  EXPECT_TRUE(bytes.ok()) << bytes.status();
  if (!bytes.ok()) return {};
  auto model = ReadOnnx(*bytes, {});
  EXPECT_TRUE(model.ok()) << model.status();
  return model.ok() ? *std::move(model) : OnnxModel();
}

// Kind, attributes and shape of each node, and its weights; not the names of values.
std::vector<std::string> Ops(const Graph& graph) {
  std::vector<std::string> ops;
  const auto shapes = InferShapes(graph, 2).value();
  for (const Node& node : graph.nodes) {
    if (node.op->kind() == "dropout") continue;  // not at inference
    std::string op =
        absl::StrCat(node.op->kind(), " ", node.op->Text(), " ", ToString(shapes[node.outputs[0]]));
    for (const ParameterId p : node.parameters) absl::StrAppend(&op, " ", graph.parameters[p].name);
    for (const BufferId b : node.buffers) absl::StrAppend(&op, " ", graph.buffers[b].name);
    ops.push_back(std::move(op));
  }
  return ops;
}

template <typename Tensors>
void ExpectSameTensors(const Tensors& ours, const Tensors& theirs) {
  ASSERT_EQ(ours.size(), theirs.size());
  for (size_t i = 0; i < ours.size(); ++i) {
    EXPECT_EQ(ours[i].name, theirs[i].name);
    EXPECT_EQ(ours[i].shape, theirs[i].shape);
    EXPECT_EQ(*ours[i].values, *theirs[i].values) << ours[i].name;
  }
}

class WrittenZoo : public testing::TestWithParam<const char*> {};

TEST_P(WrittenZoo, IsReadAsTheSameNetwork) {
  for (const ZooEntry& entry : Zoo()) {
    if (entry.name != GetParam()) continue;
    const Graph graph = Valued(
        MakeZooModel(entry.name, {.input = entry.usual_input, .classes = entry.usual_classes})
            .value());
    const OnnxModel again = WriteAndRead(graph);
    EXPECT_EQ(Ops(again.graph), Ops(graph));
    ExpectSameTensors(again.graph.parameters, graph.parameters);
    ExpectSameTensors(again.graph.buffers, graph.buffers);
    EXPECT_THAT(again.notes, testing::IsEmpty());
  }
}
INSTANTIATE_TEST_SUITE_P(, WrittenZoo,
                         testing::Values("lenet", "lenet-bn", "cifarnet", "cifarnet-full", "mlp",
                                         "resnet20"),
                         [](const auto& test) {
                           std::string name = test.param;
                           std::replace(name.begin(), name.end(), '-', '_');
                           return name;
                         });

struct OneOp {
  const char* name;
  OpPtr op;
  Shape input;
};
class WrittenOps : public testing::TestWithParam<OneOp> {};
void PrintTo(const OneOp& op, std::ostream* out) {
  *out << op.name;
}

TEST_P(WrittenOps, AreReadAsTheSameOp) {
  Builder net("net", GetParam().input);
  const size_t inputs = GetParam().op->kind() == "binary" || GetParam().op->kind() == "matmul" ||
                                GetParam().op->kind() == "concat"
                            ? 2
                            : 1;
  net.AddHead({.value = net.Add("node", GetParam().op, std::vector<ValueId>(inputs, net.input()))});
  const Graph graph = Valued(std::move(net).Build().value());
  const auto bytes = WriteOnnx(graph);
  ASSERT_TRUE(bytes.ok()) << bytes.status();
  OnnxOptions options;
  options.loss.kind = Loss::kMeanSquared;  // leaves a last softmax alone
  const auto again = ReadOnnx(*bytes, options);
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(Ops(again->graph), Ops(graph));
  ExpectSameTensors(again->graph.parameters, graph.parameters);
  ExpectSameTensors(again->graph.buffers, graph.buffers);
}

OpPtr Function(UnaryOptions::Kind kind, double a = 0, double b = 0) {
  return New<Unary>({.kind = kind, .a = a, .b = b});
}

INSTANTIATE_TEST_SUITE_P(
    , WrittenOps,
    testing::Values(
        OneOp{"convolution",
              Convolve({.out_channels = 4,
                        .window = Padded(Square(3, 2), {0, 1, 2, 0}),
                        .groups = 2,
                        .bias = false}),
              {4, 9, 9}},
        OneOp{"linear", New<Linear>({.out_features = 3}), {5}},
        OneOp{"linear_of_rows", New<Linear>({.out_features = 3}), {4, 5}},
        OneOp{"linear_without_bias", New<Linear>({.out_features = 3, .bias = false}), {4, 5}},
        OneOp{"max_pool",
              New<Pool>({.window = {.kernel = {3, 3}, .stride = {2, 2}, .ceil_mode = true}}),
              {2, 8, 8}},
        OneOp{"mean_pool",
              New<Pool>({.kind = PoolOptions::kAverage,
                         .window = Square(3, 1, 1),
                         .count_include_pad = true}),
              {2, 8, 8}},
        OneOp{"global_pool", New<Pool>({.kind = PoolOptions::kAverage, .global = true}), {2, 8, 8}},
        OneOp{"global_max", New<Pool>({.global = true}), {2, 8, 8}},
        OneOp{"batch_norm", New<BatchNorm>({.epsilon = 1e-3, .momentum = 0.01}), {2, 3}},
        OneOp{"layer_norm", New<LayerNorm>({.dimensions = 2, .epsilon = 1e-6}), {2, 3, 4}},
        OneOp{"layer_norm_plain", New<LayerNorm>({.affine = false}), {2, 3}},
        OneOp{"lrn", New<Lrn>({.size = 3, .alpha = 1e-3, .beta = 0.5, .bias = 2}), {4, 3, 3}},
        OneOp{"relu", Function(UnaryOptions::kRelu), {4}},
        OneOp{"leaky_relu", Function(UnaryOptions::kLeakyRelu, 0.2), {4}},
        OneOp{"sigmoid", Function(UnaryOptions::kSigmoid), {4}},
        OneOp{"tanh", Function(UnaryOptions::kTanh), {4}},
        OneOp{"gelu", Function(UnaryOptions::kGelu), {4}},
        OneOp{"silu", Function(UnaryOptions::kSilu), {4}},
        OneOp{"hard_sigmoid", Function(UnaryOptions::kHardSigmoid, 0.25, 0.5), {4}},
        OneOp{"hard_swish", Function(UnaryOptions::kHardSwish), {4}},
        OneOp{"clip", Function(UnaryOptions::kClip, -1, 6), {4}},
        OneOp{"clip_above",
              Function(UnaryOptions::kClip, -std::numeric_limits<double>::infinity(), 6),
              {4}},
        OneOp{"erf", Function(UnaryOptions::kErf), {4}},
        OneOp{"at_least", Function(UnaryOptions::kMinMax, 1, HUGE_VAL), {4}},
        OneOp{"at_most", Function(UnaryOptions::kMinMax, -HUGE_VAL, 1), {4}},
        OneOp{"exp", Function(UnaryOptions::kExp), {4}},
        OneOp{"sqrt", Function(UnaryOptions::kSqrt), {4}},
        OneOp{"power", Function(UnaryOptions::kPower, 3), {4}},
        OneOp{"affine_shift", Function(UnaryOptions::kAffine, 1, 0.5), {4}},
        OneOp{"affine_scale", Function(UnaryOptions::kAffine, 0.25, 0), {4}},
        OneOp{"subtract", New<Binary>({.kind = BinaryOptions::kSubtract}), {4}},
        OneOp{"divide", New<Binary>({.kind = BinaryOptions::kDivide}), {4}},
        OneOp{"matmul", New<MatMul>({}), {3, 3}},
        OneOp{"softmax", New<Softmax>({.axis = 1}), {4, 5}},
        OneOp{"log_softmax", New<Softmax>({.axis = -1, .log = true}), {4}},
        OneOp{"mean", New<Reduce>({.axes = {2}}), {4, 5}},
        OneOp{"sum",
              New<Reduce>({.kind = ReduceOptions::kSum, .axes = {1, 2}, .keep = false}),
              {4, 5, 6}},
        OneOp{"reshape", New<Reshape>({.shape = {0, 10, 2}}), {4, 5}},
        OneOp{"flatten", New<Flatten>({}), {4, 5}},
        OneOp{"transpose", New<Transpose>({.permutation = {0, 2, 1}}), {4, 5}},
        OneOp{"concat", New<Concat>({.axis = 1}), {4, 5}},
        OneOp{"slice", New<Slice>({.axis = 1, .begin = 1, .end = 9, .step = 3}), {9}},
        OneOp{"pad", New<Pad>({.before = {0, 1, 0}, .after = {0, 0, 2}, .value = -1}), {4, 5}},
        OneOp{"expand", New<Expand>({.shape = {0, 3, 0}}), {1, 5}},
        OneOp{"embedding", New<Embedding>({.count = 7, .width = 3}), {4}}),
    [](const auto& test) { return test.param.name; });

// What is read as more than one op: tanh's GELU, and products of turned matrices.
TEST(Writer, SumsOfOpsStandForTheRest) {
  Builder net("net", {3, 4});
  const ValueId scaled = net.Add("affine", Function(UnaryOptions::kAffine, 2, -1), {net.input()});
  const ValueId smooth = net.Add("gelu", Function(UnaryOptions::kGeluTanh), {scaled});
  const ValueId turned = net.Add("product", New<MatMul>({.transpose_a = true}), {smooth, scaled});
  net.AddHead({.value = turned});
  const auto lines = LinesOf(WriteAndRead(std::move(net).Build().value()).graph);
  EXPECT_THAT(lines[0], HasSubstr("affine 2 -1"));
  EXPECT_THAT(lines, Contains(HasSubstr("unary tanh")));
  EXPECT_THAT(lines, Contains(HasSubstr("affine 0.044715 0")));
  EXPECT_THAT(lines[lines.size() - 2], HasSubstr("transpose 0,2,1"));
  EXPECT_THAT(lines.back(), HasSubstr("product: matmul a b"));
}

TEST(Writer, ParametersConstantsAndTheBatchAreValues) {
  Builder net("net", {2, 4});
  const ValueId token =
      net.Add("token", New<ParameterValue>({.shape = {1, 1, 4}, .initial = {}}), {});
  const ValueId many = net.Add("many", New<Expand>({.shape = {-1, 0, 0}}), {token, net.input()});
  const ValueId all = net.Add("all", New<Concat>({.axis = 1}), {many, net.input()});
  const ValueId mask = net.Add("mask", New<Constant>({.shape = {3, 1}, .values = {1, 0, 1}}), {});
  net.AddHead(
      {.value = net.Add("masked", New<Binary>({.kind = BinaryOptions::kMultiply}), {all, mask})});
  const Graph graph = Valued(std::move(net).Build().value());
  const OnnxModel again = WriteAndRead(graph);
  EXPECT_THAT(
      LinesOf(again.graph),
      ElementsAre("token.value: parameter 1x1x4 () -> 1x1x4 [token.value]",
                  "many: expand to -1x0x0 (token.value, input) -> 2x1x4",
                  "all: concat (many, input) -> 2x3x4", "masked.constant: constant 3x1 () -> 3x1",
                  "masked: binary multiply (all, masked.constant) -> 2x3x4"));
}

TEST(Writer, DropoutAndWhatIsForTrainingOnlyStayBehind) {
  Builder net("net", {4});
  const ValueId kept = net.Add("drop", New<Dropout>({}), {net.input()});
  const ValueId fc = net.Add("fc", New<Linear>({.out_features = 2}), {kept});
  const ValueId aux = net.Add("aux", New<Linear>({.out_features = 2}), {kept});
  net.AddHead({.value = fc});
  net.AddHead({.value = aux, .weight = 0.3, .training_only = true});
  const OnnxModel again = WriteAndRead(Valued(std::move(net).Build().value()));
  EXPECT_THAT(LinesOf(again.graph),
              ElementsAre("fc: linear 2 features (input) -> 2x2 [fc.weight, fc.bias]"));
  EXPECT_EQ(again.graph.heads.size(), 1u);
}

// An output must be something that a node makes, and each its own.
TEST(Writer, HeadsThatShareAValueAreTwoOutputs) {
  Builder net("net", {4});
  const ValueId fc = net.Add("fc", New<Linear>({.out_features = 2}), {net.input()});
  const ValueId kept = net.Add("drop", New<Dropout>({}), {fc});
  net.AddHead({.value = fc});
  net.AddHead({.value = kept});
  const auto bytes = WriteOnnx(Valued(std::move(net).Build().value()));
  ASSERT_TRUE(bytes.ok()) << bytes.status();
  const auto decoded = onnx::Decode(*bytes);
  ASSERT_TRUE(decoded.ok()) << decoded.status();
  const auto& graph = decoded->model.graph();
  ASSERT_EQ(graph.output_size(), 2);
  EXPECT_EQ(graph.output(0).name(), "fc");
  EXPECT_EQ(graph.output(1).name(), "drop/output");
  EXPECT_EQ(graph.node(graph.node_size() - 1).op_type(), "Identity");
  EXPECT_EQ(decoded->opset, 17);
  EXPECT_EQ(graph.input(0).type().tensor_type().shape().dim(0).dim_param(), "batch");
}

TEST(Writer, WeightsOfAModelTooLargeForOneFileLieBesideIt) {
  Builder net("net", {33});
  const ValueId wide = net.Add("wide", New<Linear>({.out_features = 1025}), {net.input()});
  net.AddHead({.value = net.Add("narrow", New<Linear>({.out_features = 3}), {wide})});
  const Graph graph = Valued(std::move(net).Build().value());
  const std::string path = absl::StrCat(testing::TempDir(), "/large_", getpid(), ".onnx");
  const std::string whole = WriteOnnx(graph).value();
  const ModelFiles one = OnnxFiles(graph, path, {.most_bytes = std::ssize(whole)}).value();
  ASSERT_EQ(one.size(), 1u);
  EXPECT_TRUE(one[0].content == whole);

  const ModelFiles two = OnnxFiles(graph, path, {.most_bytes = std::ssize(whole) - 1}).value();
  ASSERT_EQ(two.size(), 2u);
  EXPECT_EQ(two[0].path, path + ".data");
  EXPECT_LT(two[1].content.size(), 4096u);
  for (const FileToWrite& file : two)
    ASSERT_TRUE(platform::WriteFile(file.path, file.content).ok());
  const auto again = ReadOnnxFile(path, {.name = "net"});
  for (const FileToWrite& file : two) std::remove(file.path.c_str());
  ASSERT_TRUE(again.ok()) << again.status();
  ASSERT_EQ(again->graph.parameters.size(), graph.parameters.size());
  for (size_t p = 0; p < graph.parameters.size(); ++p) {
    EXPECT_TRUE(*again->graph.parameters[p].values == *graph.parameters[p].values) << p;
  }
}

TEST(Writer, WeightsWithoutValuesAndWhatHasNoFormAreRefused) {
  Builder net("net", {4, 8, 8});
  net.AddHead({.value = net.Add("fc", New<Linear>({.out_features = 2}), {net.input()})});
  const auto empty = WriteOnnx(std::move(net).Build().value()).status();
  EXPECT_EQ(empty.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(empty.message(), HasSubstr("fc.weight has no values"));
  Builder holes("net", {4, 8, 8});
  holes.AddHead(
      {.value = holes.Add(
           "pool", New<Pool>({.kind = PoolOptions::kAverage, .window = Dilated(Square(2), 2)}),
           {holes.input()})});
  EXPECT_THAT(WriteOnnx(std::move(holes).Build().value()).status().message(),
              HasSubstr("node \"pool\": operator set 17 has no mean of windows with holes"));
}

// Operator set 17 rounds up without asking where the last window begins.
TEST(WrittenPools, HaveNoWindowThatBeginsBehindTheImage) {
  const auto written = [](PoolOptions::Kind kind, Window window, const Shape& input) {
    window.ceil_mode = true;
    Builder net("net", input);
    net.AddHead(
        {.value = net.Add("pool", New<Pool>({.kind = kind, .window = window}), {net.input()})});
    return Ops(WriteAndRead(std::move(net).Build().value()).graph);
  };
  for (const auto kind : {PoolOptions::kMax, PoolOptions::kAverage}) {
    EXPECT_THAT(written(kind, Square(2, 2, 1), {1, 5, 6}),
                ElementsAre(HasSubstr("pad top 1 left 1 bottom 0 right 1, over the edge 2x1x3x4")));
    EXPECT_THAT(written(kind, Square(2, 4), {1, 7, 5}),
                ElementsAre(HasSubstr("2x1x6x5"), HasSubstr("over the edge 2x1x2x2")));
  }
}

TEST(Writer, StoresClassNamesAsJson) {
  Graph graph = Valued(MakeZooModel("mlp", {.input = {4}, .classes = 2, .hidden = {3}}).value());
  onnx::pb::Model written;
  ASSERT_TRUE(written.ParseFromString(WriteOnnx(graph).value()));
  EXPECT_EQ(written.metadata_props_size(), 0);
  graph.class_names = {"cat", "d\xffg"};
  ASSERT_TRUE(written.ParseFromString(WriteOnnx(graph).value()));
  ASSERT_EQ(written.metadata_props_size(), 1);
  EXPECT_EQ(written.metadata_props(0).key(), "class_names");
  EXPECT_EQ(written.metadata_props(0).value(), R"(["cat","d?g"])");
  EXPECT_EQ(WriteAndRead(graph).graph.nodes.size(), graph.nodes.size());
}

TEST(Writer, KeepsOneOutputWithoutItsDimension) {
  onnx::ModelMaker m({4});
  m.Weight("fc.weight", {1, 4});
  m.Integers("axes", {1});
  m.Node("Gemm", {"x", "fc.weight"}, {"logit"}, {{"transB", int64_t{1}}});
  m.Node("Sigmoid", {"logit"}, {"share"});
  m.Node("Squeeze", {"share", "axes"}, {"y"});
  const auto read = ReadOnnx(m.Bytes(), {.loss = {Loss::kMeanSquared}});
  ASSERT_TRUE(read.ok()) << read.status();
  const Graph again = WriteAndRead(read->graph).graph;
  EXPECT_THAT(InferShapes(again, 5).value()[again.heads[0].value], ElementsAre(5));
  // This loss begins with the sigmoid.
  const auto logits = ReadOnnx(m.Bytes(), {.loss = {Loss::kBinaryCrossEntropy}});
  ASSERT_TRUE(logits.ok()) << logits.status();
  EXPECT_THAT(LinesOf(logits->graph), ElementsAre(HasSubstr("linear"), HasSubstr("reshape to 0 ")));
}

}  // namespace
}  // namespace gg::model
