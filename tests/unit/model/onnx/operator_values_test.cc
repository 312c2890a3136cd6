// SPDX-License-Identifier: Apache-2.0
// What becomes of the numbers in a file.
#include <limits>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "model/onnx/decode.h"
#include "model/onnx/reader.h"
#include "model/onnx/writer.h"
#include "model/ops/tensors.h"
#include "model/safetensors/safetensors.h"
#include "model/safetensors/weights.h"
#include "tests/support/onnx_bytes.h"
#include "tests/unit/model/onnx/model_maker.h"

namespace gg::model::onnx {
namespace {

// The values of the constants of a file's graph, in their order.
std::vector<std::vector<float>> ConstantsOf(const ModelMaker& m) {
  const auto model = ReadOnnx(m.Bytes(), {});
  EXPECT_TRUE(model.ok()) << model.status();
  std::vector<std::vector<float>> all;
  if (!model.ok()) return all;
  for (const Node& node : model->graph.nodes) {
    const auto* constant = dynamic_cast<const model::Constant*>(node.op.get());
    if (constant != nullptr) all.push_back(constant->options.values);
  }
  return all;
}

TEST(OperatorValues, TheNewestOperatorSetHasBothKindsOfRest) {
  for (const int64_t fmod : {0, 1}) {
    ModelMaker m({2}, 29);
    m.Integers("start", {-4});
    m.Integers("end", {5});
    m.Integers("step", {8});
    m.Integers("three", {3});
    m.Node("Range", {"start", "end", "step"}, {"range"}, {{"stash_type", int64_t{1}}});
    m.Node("Mod", {"range", "three"}, {"rest"}, {{"fmod", fmod}});
    m.Node("Mul", {"x", "rest"}, {"y"});
    EXPECT_THAT(ConstantsOf(m), testing::ElementsAre(testing::ElementsAre(fmod ? -1 : 2, 1)));
  }
}

// scores.masked_fill(self.mask.tril() == 0, -inf), where the mask is a buffer: only compared, so no parameter.
TEST(OperatorValues, ACausalMaskHidesWhatComesLater) {
  constexpr float kNever = -std::numeric_limits<float>::infinity();
  ModelMaker m({2, 2});
  m.Floats("mask", {2, 2}, {1, 1, 1, 1});
  m.Floats("zero", {}, {0});
  m.Floats("never", {}, {kNever});
  m.Node("Trilu", {"mask"}, {"lower"}, {{"upper", int64_t{0}}});
  m.Node("Equal", {"lower", "zero"}, {"hidden"});
  m.Node("Where", {"hidden", "never", "x"}, {"y"});
  EXPECT_EQ(ConstantsOf(m), (std::vector<std::vector<float>>{{0, kNever, 0, 0}, {1, 0, 1, 1}}));
}

// As in the padding of timm's tf_* models, which is computed from shapes.
TEST(OperatorValues, AClipOfConstantsIsFolded) {
  ModelMaker m({2});
  m.Floats("val_1", {2}, {-1, 3});
  m.Floats("val_2", {}, {0});
  m.Node("Clip", {"val_1", "val_2"}, {"clipped"});
  m.Node("Add", {"x", "clipped"}, {"y"});
  EXPECT_EQ(ConstantsOf(m), (std::vector<std::vector<float>>{{0, 3}}));
}

TEST(OperatorValues, TrianglesBeginAtTheirDiagonal) {
  ModelMaker m({2, 2, 3});
  m.Weight("val_1", {2, 2, 3}, 1);
  m.Integers("k", {1});
  m.Node("Trilu", {"val_1", "k"}, {"upper"});
  m.Node("Add", {"x", "upper"}, {"y"});
  EXPECT_EQ(ConstantsOf(m),
            (std::vector<std::vector<float>>{{0, 2, 3, 0, 0, 6, 0, 8, 9, 0, 0, 12}}));
}

// The middle of LocalResponseNorm, as the tracer writes it.
TEST(OperatorValues, AMeanOverChannelsAndAKnownBranchAreRead) {
  ModelMaker m({1, 7, 2, 3}), branch({1});
  m.Node("AveragePool", {"x"}, {"mean"}, {{"kernel_shape", std::vector<int64_t>{5, 1, 1}}});
  m.Integers("axes", {1});
  m.Integers("yes", {1});
  branch.Node("Squeeze", {"mean", "axes"}, {"y"});
  pb::Attribute& then = *m.Node("If", {"yes"}, {"squeezed"}).add_attribute();
  then.set_name("then_branch");
  then.set_type(5);
  *then.mutable_g() = branch.graph();
  m.graph().mutable_output(0)->set_name("squeezed");
  const auto model = ReadOnnx(m.Bytes(), {});
  ASSERT_TRUE(model.ok()) << model.status();
  EXPECT_THAT(LinesOf(model->graph), testing::Contains(testing::HasSubstr("pool mean of 5x1")));
  EXPECT_THAT(LinesOf(model->graph).back(), testing::EndsWith("2x3x2x3"));
}

TEST(OperatorValues, AMatrixThatColumnsAreOutputsOfIsTurned) {
  ModelMaker m({2});
  m.Floats("w", {2, 3}, {1, 2, 3, 4, 5, 6});
  m.Node("MatMul", {"x", "w"}, {"y"});
  const auto model = ReadOnnx(m.Bytes(), {});
  ASSERT_TRUE(model.ok()) << model.status();
  EXPECT_EQ(model->graph.parameters[0].shape, (Shape{3, 2}));
  EXPECT_EQ(*model->graph.parameters[0].values, (std::vector<float>{1, 4, 2, 5, 3, 6}));
}

// PyTorch's state_dict has it as the file has: what is written here must fit there again.
TEST(OperatorValues, AMatrixThatColumnsAreOutputsOfIsStoredAsItCame) {
  const std::vector<float> numbers = {1, 2, 3, 4, 5, 6};
  for (const Shape& input : {Shape{2}, Shape{4, 2}}) {
    ModelMaker m(input);
    m.Floats("fc.weight", {2, 3}, numbers);
    m.Floats("fc.bias", {3}, {7, 8, 9});
    m.Node("MatMul", {"x", "fc.weight"}, {"product"});
    m.Node("Add", {"product", "fc.bias"}, {"y"});
    auto model = ReadOnnx(m.Bytes(), {});
    ASSERT_TRUE(model.ok()) << model.status();
    ASSERT_EQ(model->graph.nodes.size(), 1u);

    const std::string weights = StoreWeights(model->graph, {}).value();
    const SafetensorsHeader header = ReadSafetensorsHeader(weights).value();
    EXPECT_EQ(header.tensors[0].name, "fc.weight");
    EXPECT_EQ(header.tensors[0].shape, (Shape{2, 3}));
    EXPECT_EQ(ReadTensor(weights, header, header.tensors[0]).value(), numbers);

    const std::vector<float> before = *model->graph.parameters[0].values;
    ASSERT_TRUE(AssignWeights(weights, &model->graph).ok());
    EXPECT_EQ(*model->graph.parameters[0].values, before);

    const std::string written = WriteOnnx(model->graph).value();
    const Decoded decoded = Decode(written).value();
    const pb::Tensor& tensor = decoded.model.graph().initializer(0);
    EXPECT_EQ(Shape(tensor.dims().begin(), tensor.dims().end()), (Shape{2, 3}));
    EXPECT_EQ(LinesOf(ReadOnnx(written, {}).value().graph), LinesOf(model->graph));
  }
}

TEST(OperatorValues, WordsChooseRowsOfATable) {
  ModelMaker m({4});
  m.graph().mutable_input(0)->mutable_type()->mutable_tensor_type()->set_elem_type(kInt64);
  m.Weight("words.weight", {10, 3});
  m.Node("Gather", {"words.weight", "x"}, {"y"});
  const auto model = ReadOnnx(m.Bytes(), {});
  ASSERT_TRUE(model.ok()) << model.status();
  EXPECT_THAT(LinesOf(model->graph),
              testing::ElementsAre("words: embedding 10 rows of 3 (x) -> 2x4x3 [words.weight]"));
}

TEST(OperatorValues, WeightsOfADivergedModelAreNoted) {
  ModelMaker m({2});
  m.Floats("w", {2}, {1, std::numeric_limits<float>::quiet_NaN()});
  m.Node("Mul", {"x", "w"}, {"y"});
  const auto model = ReadOnnx(m.Bytes(), {});
  ASSERT_TRUE(model.ok()) << model.status();
  EXPECT_THAT(model->notes,
              testing::Contains(testing::HasSubstr("\"w\" has infinite or NaN values")));
}

TEST(OperatorValues, SixteenBitsAndDoublesAreFloats) {
  ModelMaker m({2});
  pb::Tensor& half = m.Weight("a", {2});
  half.set_data_type(kFloat16);
  half.clear_float_data();
  half.add_int32_data(0x3C00);  // 1
  half.add_int32_data(0xC000);  // -2
  pb::Tensor& brain = m.Weight("b", {2});
  brain.set_data_type(kBfloat16);
  brain.clear_float_data();
  brain.set_raw_data(std::string("\x80\x3F\x00\xC0", 4));
  pb::Tensor& wide = m.Weight("c", {2});
  wide.set_data_type(kDouble);
  wide.clear_float_data();
  wide.add_double_data(0.5);
  wide.add_double_data(-3);
  m.Node("Mul", {"x", "a"}, {"h"});
  m.Node("Mul", {"h", "b"}, {"i"});
  m.Node("Mul", {"i", "c"}, {"y"});
  const auto model = ReadOnnx(m.Bytes(), {});
  ASSERT_TRUE(model.ok()) << model.status();
  EXPECT_EQ(*model->graph.parameters[0].values, (std::vector<float>{1, -2}));
  EXPECT_EQ(*model->graph.parameters[1].values, (std::vector<float>{1, -2}));
  EXPECT_EQ(*model->graph.parameters[2].values, (std::vector<float>{0.5, -3}));
}

}  // namespace
}  // namespace gg::model::onnx
