// SPDX-License-Identifier: Apache-2.0
// `ggctl model inspect` and `ggctl model list`. No coordinator is asked.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "ggctl/cli.h"
#include "model/builder.h"
#include "model/initial.h"
#include "model/onnx/writer.h"
#include "model/ops/convolution.h"
#include "model/zoo/zoo.h"
#include "platform/file.h"
#include "tests/support/ggctl_result.h"
#include "tests/support/onnx_bytes.h"
#include "tests/unit/ggctl/golden.h"

namespace gg {
namespace {

using ::testing::HasSubstr;

std::string Golden(const std::vector<std::string>& arguments) {
  return OutputOf(Joined({"model"}, arguments));
}

nlohmann::json Json(std::vector<std::string> arguments) {
  arguments.insert(arguments.end(), {"-o", "json"});
  return nlohmann::json::parse(Golden(std::move(arguments)));
}

TEST(ModelInspect, TheTableIsStable) {
  ExpectGolden(GG_TESTDATA "/model-lenet-bn.txt", Golden({"inspect", "zoo:lenet-bn"}));
  ExpectGolden(GG_TESTDATA "/model-googlenet.txt",
               Golden({"inspect", "zoo:googlenet", "--batch", "32"}));
}

TEST(ModelInspect, DocumentsAreStable) {
  ExpectGolden(GG_TESTDATA "/model-lenet.json", Golden({"inspect", "zoo:lenet", "-o", "json"}));
  ExpectGolden(GG_TESTDATA "/model-mlp.yaml",
               Golden({"inspect", "zoo:mlp", "--input", "3x8x8", "--classes", "7", "-o", "yaml"}));
}

TEST(ModelInspect, TotalsAreTheSumsOfTheLayers) {
  for (const model::ZooEntry& entry : model::Zoo()) {
    const auto json = Json({"inspect", "zoo:" + std::string(entry.name)});
    int64_t parameters = 0, multiply_adds = 0, of_blocks = 0, arena = 0;
    std::set<std::string> blocks, used;
    for (const auto& layer : json["layers"]) {
      parameters += layer["parameters"].get<int64_t>();
      multiply_adds += layer["multiply_adds"].get<int64_t>();
      EXPECT_EQ(layer["block"].is_null(), layer["parameters"] == 0);
      if (layer["block"].is_string()) used.insert(layer["block"]);
    }
    for (const auto& block : json["blocks"]) {
      const auto count = block["parameters"].get<int64_t>();
      of_blocks += count;
      arena += (count + 15) / 16 * 64;
      blocks.insert(block["name"]);
    }
    EXPECT_EQ(json["parameters"], parameters) << entry.name;
    EXPECT_EQ(of_blocks, parameters) << entry.name;
    EXPECT_EQ(json["multiply_adds"], multiply_adds) << entry.name;
    EXPECT_EQ(json["arena_bytes"], arena) << entry.name;
    EXPECT_EQ(blocks, used) << entry.name;
  }
}

// Work and memory are per sample, whatever the batch is.
TEST(ModelInspect, OnlyTheShapesFollowTheBatch) {
  const auto one = Json({"inspect", "zoo:lenet"});
  auto many = Json({"inspect", "zoo:lenet", "--batch", "64"});
  EXPECT_EQ(many["layers"][0]["output"], (std::vector<int>{64, 20, 24, 24}));
  EXPECT_EQ(one["activation_bytes"], 4 * (784 + 11520 + 2880 + 3200 + 800 + 800 + 500 + 500 + 10));
  for (const char* key : {"parameters", "multiply_adds", "activation_bytes", "arena_bytes"}) {
    EXPECT_EQ(one[key], many[key]) << key;
  }
}

TEST(ModelInspect, AnExportedFileIsShownLikeANetworkOfTheZoo) {
  EXPECT_THAT(Golden({"inspect", GG_MODELS "/convnet-inference.onnx", "--batch", "4"}),
              ::testing::AllOf(
                  HasSubstr("Model:          convnet-inference, input 3x8x8, 5 classes"),
                  HasSubstr("ONNX, opset 17, by pytorch"), HasSubstr("features.4"),
                  HasSubstr("4x8x2x2"), HasSubstr("Note: The file was exported for inference")));
  const auto json = Json({"inspect", GG_MODELS "/convnet.onnx"});
  EXPECT_EQ(json["kind"], "Model");
  EXPECT_EQ(json["model"], "convnet");
  EXPECT_EQ(json["classes"], 5);
  EXPECT_EQ(json["input"], (std::vector<int>{3, 8, 8}));
  EXPECT_EQ(json["layers"][0]["name"], "features.0");
  EXPECT_TRUE(json["notes"].empty());
  EXPECT_EQ(Json({"inspect", GG_MODELS "/convnet-inference.onnx"})["notes"].size(), 2u)
      << "what is folded, and that the rest is in the form for inference";
}

// A prediction may have further dimensions of one, as a convolution over the whole image leaves them.
TEST(ModelInspect, ClassesAreTheValuesOfASample) {
  model::Builder builder("spatial", {1, 4, 4});
  const model::ConvolutionOptions whole = {.out_channels = 7, .window = model::Square(4)};
  builder.AddHead({.value = builder.Add<model::Convolution>("conv", whole, {builder.input()})});
  model::Graph graph = std::move(builder).Build().value();
  ASSERT_TRUE(model::GiveInitialValues(1, &graph).ok());
  const std::string path = ::testing::TempDir() + "/ggctl-spatial.onnx";
  ASSERT_TRUE(platform::WriteFile(path, model::WriteOnnx(graph).value()).ok());
  EXPECT_EQ(Json({"inspect", path})["classes"], 7);
}

class ModelExport : public ::testing::Test {
 protected:
  static std::string Path(const std::string& name) {
    return ::testing::TempDir() + "/ggctl-export-" + name;
  }
  static std::string Bytes(const std::string& path) {
    std::ifstream in(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
};

TEST_F(ModelExport, TheWeightsAreThoseThatTheSeedDraws) {
  const std::string a = Path("a.safetensors"), b = Path("b.safetensors");
  EXPECT_THAT(Golden({"export", "zoo:lenet-bn", "-o", a, "--seed", "7"}),
              HasSubstr("lenet-bn, 431,650 parameters from seed 7 (untrained)"));
  Golden({"export", "zoo:lenet-bn", "-o", b, "--seed", "7"});
  EXPECT_EQ(Bytes(a), Bytes(b));
  Golden({"export", "zoo:lenet-bn", "-o", b, "--seed", "8"});
  EXPECT_NE(Bytes(a), Bytes(b));
  const auto json = Json({"inspect", a});
  EXPECT_EQ(json["kind"], "Weights");
  EXPECT_EQ(json["metadata"]["model"], "lenet-bn");
  EXPECT_EQ(json["tensors"][0]["name"], "conv1.weight");
  EXPECT_EQ(json["tensors"][0]["shape"], (std::vector<int>{20, 1, 5, 5}));
  EXPECT_THAT(Golden({"inspect", a}), HasSubstr("conv1.weight"));
}

TEST_F(ModelExport, OnnxAndWeightsGoThroughEachOther) {
  const std::string onnx = Path("net.onnx"), weights = Path("net.safetensors"),
                    again = Path("again.safetensors"), back = Path("back.onnx");
  Golden({"export", "zoo:lenet-bn", "-o", onnx});
  Golden({"export", onnx, "-o", weights});
  EXPECT_THAT(Golden({"export", "zoo:lenet-bn", "--weights", weights, "-o", again}),
              ::testing::Not(HasSubstr("from seed")));
  const auto one = Json({"inspect", weights}), two = Json({"inspect", again});
  EXPECT_EQ(one["tensors"], two["tensors"]);
  EXPECT_EQ(one["elements"], 431650 + 2 * 570);
  Golden({"export", onnx, "--weights", again, "-o", back});
  EXPECT_EQ(Json({"inspect", back})["layers"], Json({"inspect", onnx})["layers"]);
}

TEST_F(ModelExport, WeightsOfAnotherModelAreListed) {
  const std::string weights = Path("mlp.safetensors");
  Golden({"export", "zoo:mlp", "-o", weights});
  const Result result =
      Ggctl({"model", "export", "zoo:lenet", "--weights", weights, "-o", Path("never.onnx")});
  EXPECT_EQ(result.code, 2);
  EXPECT_THAT(result.err, HasSubstr("not those of lenet: missing: conv1.weight"));
  EXPECT_FALSE(std::ifstream(Path("never.onnx")).good());
}

TEST(ModelList, TheTableIsStable) {
  ExpectGolden(GG_TESTDATA "/model-list.txt", Golden({"list"}));
}

TEST(ModelList, TheDocumentHasEveryNetwork) {
  const auto json = Json({"list"});
  EXPECT_EQ(json["kind"], "ModelList");
  ASSERT_EQ(json["items"].size(), model::Zoo().size());
  for (size_t i = 0; i < model::Zoo().size(); ++i) {
    EXPECT_EQ(json["items"][i]["model"], std::string(model::Zoo()[i].name));
    EXPECT_GT(json["items"][i]["parameters"], 0);
  }
}

class ModelMistake : public ::testing::TestWithParam<Mistake> {};

TEST_P(ModelMistake, EndsWithTwoAndSaysWhy) {
  ExpectRefused({"model"}, GetParam());
}

INSTANTIATE_TEST_SUITE_P(
    , ModelMistake,
    ::testing::Values(
        Mistake{{"export", "zoo:lenet", "-o", "x.onnx", "--seed=-1"}, "--seed"},
        Mistake{{"inspect"}, "model is required"},
        Mistake{{"inspect", "lenet"}, "did you mean \"zoo:lenet\"?"},
        Mistake{{"inspect", "./net.pt"}, "a model is zoo:NAME or FILE.onnx, got \"./net.pt\""},
        Mistake{{"inspect", "./none.onnx"}, "./none.onnx: cannot be opened"},
        Mistake{{"inspect", "./none.safetensors"}, "./none.safetensors: cannot be opened"},
        Mistake{{"inspect", GG_MODELS "/convnet.onnx", "--classes", "3"},
                "--classes applies only to"},
        Mistake{{"inspect", "w.safetensors", "--classes", "3"}, "apply to models: w.safetensors"},
        Mistake{{"inspect", "w.safetensors", "--input", "3x8x8"}, "apply to models"},
        Mistake{{"inspect", "w.safetensors", "--batch", "2"}, "apply to models"},
        Mistake{{"inspect", GG_MODELS "/convnet.onnx", "--input", "1x8x8"}, "given as 1x8x8"},
        Mistake{{"export", "zoo:lenet"}, "--out is required"},
        Mistake{{"export", "zoo:lenet", "-o", "lenet.pt"}, "ends in .onnx or .safetensors"},
        Mistake{{"export", "zoo:lenet", "-o", "none/lenet.onnx"},
                "none/lenet.onnx: cannot be written"},
        Mistake{{"export", "zoo:lenet", "-o", "lenet.onnx", "--weights", "none.safetensors"},
                "none.safetensors: cannot be opened"},
        Mistake{{"inspect", "zoo:resnet-18"}, "did you mean \"zoo:resnet18\"?"},
        Mistake{{"inspect", "zoo:transformer"}, "known: zoo:lenet, zoo:lenet-bn"},
        Mistake{{"inspect", "zoo:"}, "no model \"zoo:\""},
        Mistake{{"inspect", "zoo:lenet", "--input", "28"}, "must have four dimensions"},
        Mistake{{"inspect", "zoo:lenet", "--input", "1x12x12"},
                "model lenet for images of 1x12x12: conv2: its input of 4x4"},
        Mistake{{"inspect", "zoo:lenet", "--input", "1x-2x8"}, "such as 3x224x224"},
        Mistake{{"inspect", "zoo:lenet", "--input", "1xx8"}, "such as 3x224x224"},
        Mistake{{"inspect", "zoo:lenet", "--input", "1x0x8"}, "such as 3x224x224"},
        Mistake{{"inspect", "zoo:lenet", "--input", "1x99999999999999999999x8"},
                "such as 3x224x224"},
        Mistake{{"inspect", "zoo:lenet", "--input", "1x4000000000x4000000000"}, "at most 2^40"},
        Mistake{{"inspect", "zoo:resnet50", "--batch", "16777216"}, "at most 2^40"},
        Mistake{{"inspect", "zoo:lenet", "--batch", "0"}, "--batch"},
        Mistake{{"inspect", "zoo:lenet", "--classes", "-1"}, "--classes"},
        Mistake{{"inspect", "zoo:lenet", "-o", "dot"}, "dot not in {table,json,yaml}"},
        Mistake{{"list", "-o", "svg"}, "svg not in {table,json,yaml}"}));

}  // namespace
}  // namespace gg
