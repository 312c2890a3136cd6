// SPDX-License-Identifier: Apache-2.0
// What is trained is what PyTorch would train, or a note says what differs.
#include <limits>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "model/onnx/reader.h"
#include "model/safetensors/weights.h"
#include "tests/unit/model/onnx/model_maker.h"

namespace gg::model::onnx {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Trained : public testing::Test {
 protected:
  // The names of the parameters.
  std::vector<std::string> Read() {
    auto read = ReadOnnx(m_.Bytes(), {});
    EXPECT_TRUE(read.ok()) << read.status();
    model_ = read.ok() ? *std::move(read) : OnnxModel();
    std::vector<std::string> names;
    for (const Parameter& p : model_.graph.parameters) names.push_back(p.name);
    return names;
  }

  void AddOnesAndZeros() {
    m_.Floats("val_1", {2}, {1, 1});
    m_.Floats("val_0", {2}, {0, 0});
  }

  void AddBatchNorm(const std::string& name, const char* in, const char* out, int64_t training) {
    std::vector<std::string> inputs = {in};
    for (const char* part : {".weight", ".bias", ".running_mean", ".running_var"}) {
      inputs.push_back(m_.Weight(name + part, {2}).name());
    }
    m_.Node("BatchNormalization", inputs, {out}, {{"training_mode", training}});
  }

  // As the newer exporter lists them.
  void List(const std::vector<std::string>& parameters, const std::vector<std::string>& buffers) {
    m_.model.set_producer_name("pytorch");
    std::string text = "\n# inputs\n";
    for (const auto& name : parameters) text += "p: PARAMETER target='" + name + "'\n";
    for (const auto& name : buffers) text += "b: BUFFER target='" + name + "' persistent=True\n";
    auto* entry = m_.graph().add_metadata_props();
    entry->set_key("pkg.torch.export.ExportedProgram.graph_signature");
    entry->set_value(text + "x: USER_INPUT\n");
  }

  // y = fc(x op other)
  void AddLayerAfter(const char* op, const char* other) {
    m_.Node(op, {"x", other}, {"h"});
    m_.Weight("fc.weight", {2, 2});
    m_.Node("Gemm", {"h", "fc.weight"}, {"y"});
  }

  ModelMaker m_{{2}};
  OnnxModel model_;
};

TEST_F(Trained, LayerNormalisationWithoutParametersGainsNone) {
  AddOnesAndZeros();
  m_.Weight("ln.weight", {2});
  m_.Node("LayerNormalization", {"x", "val_1", "val_0"}, {"plain"});
  m_.Node("LayerNormalization", {"plain", "ln.weight", "val_0"}, {"y"});
  EXPECT_THAT(Read(), ElementsAre("ln.weight"));
}

TEST_F(Trained, BatchNormalisationWithoutParametersHasFixedOnes) {
  AddOnesAndZeros();
  m_.Weight("bn.running_mean", {2});
  m_.Weight("bn.running_var", {2});
  m_.Node("BatchNormalization", {"x", "val_1", "val_0", "bn.running_mean", "bn.running_var"}, {"y"},
          {{"training_mode", int64_t{1}}});
  EXPECT_THAT(Read(), ElementsAre("bn.weight:fixed", "bn.bias:fixed"));
  EXPECT_THAT(model_.notes, ElementsAre(HasSubstr("They stay 1 and 0")));
  Graph of_pytorch = model_.graph;
  of_pytorch.parameters.clear();
  EXPECT_TRUE(AssignWeights(StoreWeights(of_pytorch, {}).value(), &model_.graph).ok());
}

TEST_F(Trained, FrozenBatchNormalisationKeepsItsStatistics) {
  AddBatchNorm("frozen", "x", "h", 0);
  AddBatchNorm("bn", "h", "y", 1);
  EXPECT_THAT(Read(), ElementsAre("frozen.weight", "frozen.bias", "bn.weight", "bn.bias"));
  ASSERT_EQ(model_.graph.buffers.size(), 2u);
  EXPECT_EQ(model_.graph.buffers[0].name, "bn.running_mean");
}

TEST_F(Trained, AFileWhollyForInferenceNormalisesBatchesAndSaysSo) {
  AddBatchNorm("bn", "x", "y", 0);
  Read();
  EXPECT_EQ(model_.graph.buffers.size(), 2u);
  EXPECT_THAT(model_.notes, ElementsAre(HasSubstr("trained as after model.train()")));
}

TEST_F(Trained, WhatMayBeABufferIsNamedAndWhatIsOneStays) {
  m_.Weight("std", {2});
  AddLayerAfter("Div", "std");
  EXPECT_THAT(Read(), ElementsAre("std", "fc.weight"));
  EXPECT_THAT(model_.notes, ElementsAre(HasSubstr("rate_factors: {\"std\": 0}")));
  List({"fc.weight"}, {"std"});
  EXPECT_THAT(Read(), ElementsAre("fc.weight"));
  EXPECT_THAT(model_.notes, IsEmpty());
}

TEST_F(Trained, AMaskOfInfinitiesIsAConstant) {
  m_.Floats("mask", {2}, {0, -std::numeric_limits<float>::infinity()});
  AddLayerAfter("Add", "mask");
  EXPECT_THAT(Read(), ElementsAre("fc.weight"));
}

TEST_F(Trained, AParameterWithoutDimensionsIsOne) {
  m_.Floats("t", {}, {1.5});
  AddLayerAfter("Mul", "t");
  EXPECT_THAT(Read(), ElementsAre("fc.weight")) << "other exporters name their constants";
  m_.model.set_producer_name("pytorch");
  EXPECT_THAT(Read(), ElementsAre("t", "fc.weight"));
  List({"t", "fc.weight"}, {});
  EXPECT_THAT(Read(), ElementsAre("t", "fc.weight"));
}

TEST_F(Trained, AnExponentIsNotAndThatIsSaid) {
  m_.Floats("p", {1}, {3});
  AddLayerAfter("Pow", "p");
  EXPECT_THAT(Read(), ElementsAre("fc.weight"));
  EXPECT_THAT(model_.notes, ElementsAre(HasSubstr("\"p\" is not trained as the exponent of Pow")));
}

TEST_F(Trained, NormalisationFoldedIntoALayerWithABiasIsMissed) {
  m_.Weight("fc.bias", {2});
  m_.Weight("fc.weight", {2, 2});
  m_.Node("Gemm", {"x", "fc.weight", "fc.bias"}, {"y"});
  List({"fc.weight", "fc.bias"}, {"bn.running_mean", "bn.running_var"});
  Read();
  EXPECT_THAT(model_.notes, ElementsAre(HasSubstr("batch normalisation is folded")));
}

TEST_F(Trained, ParametersThatBecameConstantsAreMissed) {
  m_.Weight("val_7", {2});
  AddLayerAfter("PRelu", "val_7");
  m_.model.set_producer_name("pytorch");
  Read();
  EXPECT_THAT(model_.notes, ElementsAre(HasSubstr("does not list the model's parameters")));
  List({"prelu.weight", "fc.weight"}, {});
  Read();
  EXPECT_THAT(model_.notes, ElementsAre(AllOf(HasSubstr("prelu.weight the file has none"),
                                              HasSubstr("dynamo=False"))));
}

}  // namespace
}  // namespace gg::model::onnx
