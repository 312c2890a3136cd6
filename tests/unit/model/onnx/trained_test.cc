// SPDX-License-Identifier: Apache-2.0
// What is trained is what PyTorch would train, or a note says what differs.
#include <limits>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "model/initial.h"
#include "model/onnx/reader.h"
#include "model/safetensors/weights.h"
#include "tests/unit/model/onnx/model_maker.h"

namespace gg::model::onnx {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class Trained : public testing::Test {
 protected:
  // The names of the parameters.
  std::vector<std::string> Read(const OnnxOptions& options = {}) {
    auto read = ReadOnnx(m_.Bytes(), options);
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

  // The notes for a job with these rate factors, in the order of the parameters.
  std::vector<std::string> NotesWith(std::vector<double> factors) {
    Read({.rate_factors = [&](auto) { return factors; }});
    return model_.notes;
  }

  void AddConstant(const char* name, const Shape& shape) {
    const pb::Tensor tensor = m_.Weight(name, shape);
    m_.graph().mutable_initializer()->RemoveLast();
    m_.Node("Constant", {}, {name}, {{"value", tensor}});
  }

  std::string RefusalOfWeights() {
    Read();
    EXPECT_TRUE(CheckLoadsBack(model_, "").ok());
    EXPECT_TRUE(CheckLoadsBack(model_, "out.onnx").ok());
    return std::string(CheckLoadsBack(model_, "out.safetensors").message());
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
  EXPECT_THAT(NotesWith({1, 1}), IsEmpty());
  EXPECT_THAT(NotesWith({0, 0}), ElementsAre(HasSubstr("its running statistics change")));
}

TEST_F(Trained, DropoutShowsThatAllBatchNormalisationIsFrozen) {
  m_.model.set_producer_name("pytorch");
  AddBatchNorm("bn", "x", "h", 0);
  m_.Node("Dropout", {"h"}, {"y"});
  EXPECT_THAT(Read(), ElementsAre("bn.weight", "bn.bias"));
  EXPECT_THAT(model_.graph.buffers, IsEmpty());
}

TEST_F(Trained, RunningStatisticsAreNeverParametersWhateverTheyAreCopiesOf) {
  m_.Floats("bn.running_mean", {2}, {1, 1});
  m_.Node("Identity", {"bn.running_mean"}, {"scale"});
  m_.Node("Identity", {"scale"}, {"bn.running_var"});
  m_.Node("Sub", {"x", "bn.running_mean"}, {"centred"});
  m_.Node("Div", {"centred", "bn.running_var"}, {"plain"});
  m_.Node("Mul", {"plain", "scale"}, {"y"});
  EXPECT_THAT(Read(), ElementsAre("scale"));
}

TEST_F(Trained, AConstantMatrixStaysOne) {
  AddConstant("k", {2, 2});
  m_.Node("Transpose", {"k"}, {"turned"});
  AddLayerAfter("MatMul", "turned");
  EXPECT_THAT(Read(), ElementsAre("fc.weight"));
}

TEST_F(Trained, AConstantFilterIsFixedKeptAndNotWritten) {
  m_ = ModelMaker({1, 2, 2});
  AddConstant("k", {2, 1, 1, 1});
  m_.Weight("c.bias", {2});
  m_.Node("Conv", {"x", "k", "c.bias"}, {"y"});
  EXPECT_THAT(Read(), ElementsAre("y.weight:fixed", "c.bias"));
  EXPECT_THAT(StoreWeights(model_.graph, {}).value(), Not(HasSubstr("y.weight")));
  ForgetValues(&model_.graph);
  EXPECT_NE(model_.graph.parameters[0].values, nullptr);
}

TEST_F(Trained, AFileWithoutInitializersHasItsWeightsInNodes) {
  AddConstant("k", {2, 2});
  m_.Node("MatMul", {"x", "k"}, {"y"});
  EXPECT_THAT(Read(), ElementsAre("y.weight"));
}

TEST_F(Trained, AMatrixThatMayBeABufferIsNamedAndAListedOneStays) {
  m_.model.set_producer_name("pytorch");
  m_.Weight("basis", {2, 2});
  AddLayerAfter("MatMul", "basis");
  EXPECT_THAT(Read(), ElementsAre("basis", "fc.weight"));
  EXPECT_THAT(model_.notes, ElementsAre(HasSubstr("{\"basis\": 0}")));
  List({"fc.weight"}, {"basis"});
  EXPECT_THAT(Read(), ElementsAre("fc.weight"));
}

TEST_F(Trained, AJobIsAskedUntilItsRateFactorsAnswer) {
  m_.Weight("std", {2});
  AddLayerAfter("Div", "std");
  EXPECT_THAT(NotesWith({kNoRateFactor, kNoRateFactor}),
              ElementsAre(HasSubstr("{\"std\": 0}"), HasSubstr("are trained: std, fc.weight.")));
  EXPECT_THAT(NotesWith({kNoRateFactor, 0}), ElementsAre(HasSubstr("{\"std\": 0}")));
  EXPECT_THAT(NotesWith({1, kNoRateFactor}), ElementsAre(HasSubstr("{\"fc.*\": 0}")));
  EXPECT_THAT(NotesWith({0, kNoRateFactor}), IsEmpty());
  EXPECT_THAT(NotesWith({1, 1}), IsEmpty());
}

TEST_F(Trained, RenamedWeightsAreNotWrittenForPyTorch) {
  m_.Weight("onnx::MatMul_7", {2, 2});
  AddLayerAfter("MatMul", "onnx::MatMul_7");
  EXPECT_EQ(RefusalOfWeights(), "");
  m_.model.set_producer_name("pytorch");
  EXPECT_THAT(RefusalOfWeights(), AllOf(HasSubstr("(onnx::MatMul_7)"), HasSubstr("dynamo=False")));
}

TEST_F(Trained, MergedParametersAreNotWrittenForPyTorch) {
  m_.Weight("a.gamma", {2});
  m_.Node("Mul", {"x", "a.gamma"}, {"h"});
  m_.Node("Mul", {"h", "a.gamma"}, {"y"});
  List({"a.gamma"}, {});
  EXPECT_EQ(RefusalOfWeights(), "");
  List({"a.gamma", "b.gamma"}, {});
  EXPECT_THAT(RefusalOfWeights(), HasSubstr("merged parameters with equal values (b.gamma)"));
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
  EXPECT_THAT(RefusalOfWeights(), HasSubstr("has folded batch normalisation"));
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
