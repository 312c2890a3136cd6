// SPDX-License-Identifier: Apache-2.0
// One-dimensional convolution and pooling.
#include <string>

#include "gmock/gmock.h"
#include "model/fit.h"
#include "model/onnx/reader.h"
#include "model/onnx/writer.h"
#include "model/stored.h"
#include "tests/support/onnx_bytes.h"
#include "tests/unit/model/onnx/operator_cases.h"

namespace gg::model::onnx {
namespace {

using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;

ModelMaker SequenceModel() {
  ModelMaker m({2, 21});
  m.Weight("conv.weight", {4, 2, 3});
  m.Node("Conv", {"x", "conv.weight"}, {"c"},
         {{"strides", Ints{2}}, {"dilations", Ints{2}}, {"pads", Ints{1, 3}}});
  Words inputs = {"c"};
  for (const std::string part : {"weight", "bias", "running_mean", "running_var"}) {
    inputs.push_back(m.Weight("bn." + part, {4}).name());
  }
  m.Node("BatchNormalization", inputs, {"n"}, {{"training_mode", int64_t{1}}});
  m.Node("Relu", {"n"}, {"r"});
  m.Node("MaxPool", {"r"}, {"m"}, {{"kernel_shape", Ints{2}}, {"strides", Ints{2}}});
  m.Node("AveragePool", {"m"}, {"a"}, {{"kernel_shape", Ints{3}}});
  m.Node("ReduceMax", {"a"}, {"y"}, {{"axes", Ints{2}}});
  return m;
}

TEST(Sequences, AreImagesOfOneRowFromTheFirstLayerToTheLast) {
  EXPECT_THAT(LinesOf(ReadOnnx(SequenceModel().Bytes(), {}).value().graph),
              ElementsAre(EndsWith("-> 2x2x1x21"), EndsWith("-> 2x4x1x11 [conv.weight]"),
                          HasSubstr("bn: batch_norm"), HasSubstr("relu"), EndsWith("-> 2x4x1x5"),
                          EndsWith("-> 2x4x1x3"), EndsWith("-> 2x4x1x1"), EndsWith("-> 2x4x1")));
}

TEST(Sequences, FilesKeepThreeDimensionsOfTheWeights) {
  const Graph graph = ReadOnnx(SequenceModel().Bytes(), {}).value().graph;
  const Graph again = ReadOnnx(WriteOnnx(graph).value(), {}).value().graph;
  EXPECT_EQ(StoredShape(graph.parameters[0]), (Shape{4, 2, 3}));
  EXPECT_EQ(StoredShape(again.parameters[0]), (Shape{4, 2, 3}));
  EXPECT_EQ(*again.parameters[0].values, *graph.parameters[0].values);
  EXPECT_THAT(LinesOf(again), testing::Contains(HasSubstr(graph.nodes[1].op->Text())));
}

TEST(Sequences, TheDataSayTheLengthAndMustNotBeTransposed) {
  ModelMaker m = SequenceModel();
  auto* type = m.graph().mutable_input(0)->mutable_type()->mutable_tensor_type();
  type->mutable_shape()->mutable_dim(2)->set_dim_param("length");
  const Graph graph = ReadOnnx(m.Bytes(), {.sample = {1, 2, 30}}).value().graph;
  EXPECT_TRUE(CheckSample(graph, {1, 2, 30}).ok());
  EXPECT_FALSE(CheckSample(graph, {1, 30, 2}).ok());
}

}  // namespace
}  // namespace gg::model::onnx
