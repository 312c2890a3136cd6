// SPDX-License-Identifier: Apache-2.0
// Default exports of transformers (export_transformers.py) have PyTorch's loss and gradients, at
// another batch size than their example's.
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "kernels/device.h"
#include "model/onnx/reader.h"
#include "model/onnx/writer.h"
#include "tests/numeric/golden.h"
#include "tests/support/onnx_bytes.h"
#include "worker/nn/plan/planned_network.h"

namespace gg {
namespace {

class ExportedTransformer : public testing::TestWithParam<const char*> {
 protected:
  static constexpr double kTolerance = 1e-4;

  void SetUp() override {
    const auto read =
        model::ReadOnnxFile(std::string(GG_TESTDATA "/transformers/") + GetParam() + ".onnx", {});
    ASSERT_TRUE(read.ok()) << read.status();
    graph_ = read->graph;
  }

  // Runs both passes on the golden batch, and compares the loss.
  std::unique_ptr<Network> Step(Device& device, const model::Graph& graph) const {
    const std::vector<float> x(golden_.values("x").begin(), golden_.values("x").end());
    const std::vector<int32_t> labels(golden_.values("labels").begin(),
                                      golden_.values("labels").end());
    const model::Shape& in = graph.input_shape;
    NetworkOptions options;
    options.input = in.size() == 3 ? InputShape{in[0], in[1], in[2]} : InputShape{1, 1, in[0]};
    options.classes = 3;
    options.batch_size = std::ssize(labels);
    std::unique_ptr<Network> network = MakePlannedNetwork(device, graph, options).value();
    const auto none = [](BlockIndex) { return absl::OkStatus(); };
    const double loss_sum = network->Forward(0, x, labels, none).value().loss_sum;
    EXPECT_NEAR(loss_sum / static_cast<double>(labels.size()), golden_.scalar("loss"), kTolerance);
    EXPECT_TRUE(network->Backward(none).ok());
    return network;
  }

  void ExpectGradients(ParamArena& arena) const {
    std::set<std::string> unmatched;
    for (const auto& [name, tensor] : golden_.tensors()) unmatched.insert(name);
    for (BlockIndex b = 0; b < arena.block_count(); ++b) {
      for (const TensorInfo& tensor : arena.block(b).tensors) {
        const std::string name = "d" + tensor.name;
        ASSERT_EQ(unmatched.erase(name), 1u) << "PyTorch does not train " << tensor.name;
        EXPECT_LE(ErrorAgainst(golden_.tensors().at(name), arena.gradients(tensor)), kTolerance)
            << tensor.name;
      }
    }
    EXPECT_EQ(unmatched, (std::set<std::string>{"labels", "loss", "x"}));
  }

  const Golden golden_ = Golden("transformers", GetParam());
  model::Graph graph_;
};

TEST_P(ExportedTransformer, TrainsAsPyTorchDoes) {
  for (const char* name : {"reference", "auto"}) {
    SCOPED_TRACE(name);
    const auto device = MakeDevice(name, {}).value();
    ExpectGradients(Step(*device, graph_)->arena());
  }
}

TEST_P(ExportedTransformer, StoresItsWeightsAsTheStateDictDoes) {
  for (const model::Parameter& p : graph_.parameters) EXPECT_FALSE(p.turned_in_files) << p.name;
}

TEST_P(ExportedTransformer, TrainsOnFromTheWrittenFile) {
  const auto again = model::ReadOnnx(model::WriteOnnx(graph_).value(), {});
  ASSERT_TRUE(again.ok()) << again.status();
  const auto device = MakeDevice("reference", {}).value();
  ExpectGradients(Step(*device, again->graph)->arena());
}

INSTANTIATE_TEST_SUITE_P(Default, ExportedTransformer,
                         testing::Values("bert_fixed", "bert_dynamic", "distilbert_masked_one",
                                         "roberta_fixed", "vit_fixed", "vit_one", "encoder_fixed",
                                         "encoder_dynamic_one"),
                         [](const auto& test) { return std::string(test.param); });

}  // namespace
}  // namespace gg
