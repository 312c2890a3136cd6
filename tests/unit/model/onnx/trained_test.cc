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
using testing::Contains;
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

}  // namespace
}  // namespace gg::model::onnx
