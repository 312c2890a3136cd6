// SPDX-License-Identifier: Apache-2.0
// Files that cannot be read say what is at fault, and what would do: the file and its tensors; nodes in node_mistakes_test.cc.
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "model/onnx/reader.h"
#include "platform/file.h"
#include "tests/unit/model/onnx/mistake.h"

namespace gg::model::onnx {
namespace {

using testing::AllOf;
using testing::HasSubstr;

TEST_P(OnnxMistakes, AreRefusedWithAReason) {
  ModelMaker maker({3, 8, 8});
  GetParam().make(maker);
  const auto status = ReadOnnx(maker.Bytes(), {}).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << status;
  for (const char* words : GetParam().words) EXPECT_THAT(status.message(), HasSubstr(words));
}

// Whoever reads a file for data that it does not know yet tells this from what is wrong with the file.
TEST(OnnxFiles, AnOpenDimensionNeedsToBeSaid) {
  ModelMaker maker({3, 8, 8});
  maker.graph()
      .mutable_input(0)
      ->mutable_type()
      ->mutable_tensor_type()
      ->mutable_shape()
      ->mutable_dim(2)
      ->set_dim_param("height");
  maker.Node("Relu", {"x"}, {"y"});
  const auto status = ReadOnnx(maker.Bytes(), {}).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition) << status;
  EXPECT_THAT(
      status.message(),
      AllOf(HasSubstr("batchx3xheightx8"),
            HasSubstr("dimension 2 is open, give the shape of a sample (--input 3x224x224)")));
  EXPECT_THAT(ReadOnnx(maker.Bytes(), {.sample = {192}}).status().message(),
              HasSubstr("dimension 2 is open, and samples of 192 do not say it"));
}

INSTANTIATE_TEST_SUITE_P(
    Files, OnnxMistakes,
    testing::Values(
        Mistake{"NoGraph", [](ModelMaker& m) { m.model.clear_graph(); }, {"it has no graph"}},
        Mistake{"NoOperatorSet",
                [](ModelMaker& m) { m.model.clear_opset_import(); },
                {"no version of the standard operators"}},
        Mistake{"OldOperators",
                [](ModelMaker& m) { m.model.mutable_opset_import(0)->set_version(8); },
                {"operators of version 8, 9 to ", "export again with opset_version=17"}},
        Mistake{"NewerOperators",
                [](ModelMaker& m) { m.model.mutable_opset_import(0)->set_version(99); },
                {"operators of version 99"}},
        Mistake{"OldIr", [](ModelMaker& m) { m.model.set_ir_version(2); }, {"ONNX IR version 2"}},
        Mistake{"Functions",
                [](ModelMaker& m) { m.model.add_functions()->set_name("f"); },
                {"functions of its own, such as f", "inline"}},
        Mistake{"SparseWeights",
                [](ModelMaker& m) { m.graph().add_sparse_initializer(); },
                {"sparse weights"}},
        Mistake{"TwoInputs",
                [](ModelMaker& m) { *m.graph().add_input() = m.graph().input(0); },
                {"has 2 inputs", "models with one input"}},
        Mistake{"NoInput", [](ModelMaker& m) { m.graph().clear_input(); }, {"has 0 inputs"}},
        Mistake{"NegativeHeight",
                [](ModelMaker& m) {
                  m.graph()
                      .mutable_input(0)
                      ->mutable_type()
                      ->mutable_tensor_type()
                      ->mutable_shape()
                      ->mutable_dim(2)
                      ->set_dim_value(-5);
                },
                {"dimension 1 is -5"}},
        Mistake{"TextInput",
                [](ModelMaker& m) {
                  m.graph().mutable_input(0)->mutable_type()->mutable_tensor_type()->set_elem_type(
                      8);
                },
                {"input \"x\" is of type string"}},
        Mistake{"NoOutput", [](ModelMaker& m) { m.graph().clear_output(); }, {"has no output"}},
        Mistake{"OutputOfNobody", [](ModelMaker&) {}, {"output \"y\": no node makes it"}},
        Mistake{
            "OutputIsTheInput", Just("Identity"), {"output \"y\" does not depend on the input"}},
        Mistake{"OutputIsAMask",
                [](ModelMaker& m) {
                  m.Node("Dropout", {"x"}, {"kept", "y"});
                },
                {"output \"y\"", "output 1 of Dropout, which is not supported"}},
        Mistake{"OutputWithoutRows",
                [](ModelMaker& m) {
                  m.Integers("s", {1, -1});
                  m.Node("Reshape", {"x", "s"}, {"y"});
                },
                {"must have a row for each sample"}}),
    NameOfMistake);

INSTANTIATE_TEST_SUITE_P(
    Tensors, OnnxMistakes,
    testing::Values(Mistake{"TooFewValues",
                            [](ModelMaker& m) {
                              m.Floats("w", {2, 2}, {1, 2, 3});
                            },
                            {"tensor \"w\": is 2x2, 4 elements, its data has 3"}},
                    Mistake{"RawOfAnotherSize",
                            [](ModelMaker& m) {
                              m.Floats("w", {2, 2}, {}).set_raw_data("12345");
                            },
                            {"tensor \"w\": is 2x2 of float, 16 bytes, its data has 5"}},
                    Mistake{"NegativeDimension",
                            [](ModelMaker& m) { m.Floats("w", {}, {}).add_dims(-1); },
                            {"tensor \"w\"", "a dimension is below 0"}},
                    Mistake{"AbsurdSize",
                            [](ModelMaker& m) {
                              m.Floats("w", {}, {}).add_dims(int64_t{1} << 40);
                              m.graph().mutable_initializer(0)->add_dims(int64_t{1} << 40);
                            },
                            {"a tensor has at most 2^40 elements"}},
                    Mistake{"LargeWithoutData",
                            [](ModelMaker& m) { m.Floats("w", {}, {}).add_dims(int64_t{1} << 39); },
                            {"its data has 0"}},
                    Mistake{"TooManyDimensions",
                            [](ModelMaker& m) {
                              pb::Tensor& w = m.Floats("w", {}, {1});
                              for (int i = 0; i < 17; ++i) w.add_dims(1);
                            },
                            {"17 dimensions"}},
                    Mistake{"Text",
                            [](ModelMaker& m) { m.Floats("w", {}, {}).set_data_type(8); },
                            {"tensor \"w\": is of type string"}},
                    Mistake{"TwiceTheSame",
                            [](ModelMaker& m) {
                              m.Weight("w", {1});
                              m.Weight("w", {1});
                            },
                            {"value \"w\" is produced twice"}},
                    Mistake{"ExternalWithoutFolder",
                            [](ModelMaker& m) {
                              pb::Tensor& w = m.Floats("w", {2}, {});
                              w.set_data_location(1);
                              auto* entry = w.add_external_data();
                              entry->set_key("location");
                              entry->set_value("weights.bin");
                            },
                            {"in the file weights.bin", "external_data=False"}},
                    Mistake{"ExternalLength",
                            [](ModelMaker& m) {
                              pb::Tensor& w = m.Floats("w", {2}, {});
                              w.set_data_location(1);
                              auto* entry = w.add_external_data();
                              entry->set_key("length");
                              entry->set_value("-8");
                            },
                            {"its external length is \"-8\""}}),
    NameOfMistake);

TEST(OnnxFiles, BytesThatAreNoMessageAreRefused) {
  for (const std::string& bytes :
       {std::string(), std::string("\0", 1), std::string("hello, world"), std::string(1000, '\xff'),
        std::string("\x3a\xff\xff\xff\x7f")}) {
    const auto status = ReadOnnx(bytes, {}).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
    EXPECT_THAT(status.message(), HasSubstr("is not an ONNX model"));
  }
}

// A batch that was written into shapes breaks far from where it was, in words that do not speak of it.
TEST(OnnxFiles, AFixedBatchThatBreaksANodeIsSaidWithItsRemedy) {
  ModelMaker maker({1, 4});
  maker.graph()
      .mutable_input(0)
      ->mutable_type()
      ->mutable_tensor_type()
      ->mutable_shape()
      ->mutable_dim(0)
      ->set_dim_value(2);
  maker.Weight("token", {2, 1, 4});
  maker.Node("Concat", {"token", "x"}, {"y"}, {{"axis", int64_t{1}}});
  EXPECT_THAT(ReadOnnx(maker.Bytes(), {}).status().message(),
              AllOf(HasSubstr("node \"y\" (Concat): its inputs 0 and 1 are 2x1x4 and 3x1x4"),
                    HasSubstr("the file is for batches of 2 only, which may be why: export it with "
                              "dynamic_axes={\"x\": {0: \"batch\"}}")));
}

// Two bytes of file for a hundred of memory: refused before they are taken.
TEST(OnnxFiles, MillionsOfEmptyNodesAreCountedFirst) {
  std::string graph;
  for (int64_t i = 0; i <= kMostParts; ++i) graph += std::string("\x0a\x00", 2);
  ModelMaker maker({1});
  std::string bytes = maker.Bytes();
  std::string length;
  for (size_t rest = graph.size(); rest > 0; rest >>= 7) {
    length += static_cast<char>((rest & 127) | (rest > 127 ? 128 : 0));
  }
  bytes += "\x3a" + length + graph;
  EXPECT_THAT(ReadOnnx(bytes, {}).status().message(), HasSubstr("has more than 4000000 nodes"));
}

// Copied for each of its rows it took hours.
TEST(OnnxFiles, ALargeTransposedConstantIsJoinedAtOnce) {
  constexpr int64_t kRows = 1 << 20;
  ModelMaker maker({4});
  maker.Weight("/column", {1, kRows});
  maker.Node("Transpose", {"/column"}, {"row"});
  maker.Node("Concat", {"row", "row"}, {"pairs"}, {{"axis", int64_t{1}}});
  maker.Node("Relu", {"x"}, {"y"});
  const auto model = ReadOnnx(maker.Bytes(), {});
  EXPECT_TRUE(model.ok()) << model.status();
}

TEST(OnnxFiles, AShapeThatIsGivenFillsOpenDimensionsAndMustAgree) {
  ModelMaker maker({3, 8, 8});
  auto* shape =
      maker.graph().mutable_input(0)->mutable_type()->mutable_tensor_type()->mutable_shape();
  shape->mutable_dim(2)->set_dim_param("height");
  shape->mutable_dim(3)->clear_value();
  maker.Node("Relu", {"x"}, {"y"});
  OnnxOptions options;
  options.input = {3, 6, 5};
  const auto model = ReadOnnx(maker.Bytes(), options);
  ASSERT_TRUE(model.ok()) << model.status();
  EXPECT_EQ(model->graph.input_shape, (Shape{3, 6, 5}));
  options.input = {1, 6, 5};
  EXPECT_THAT(ReadOnnx(maker.Bytes(), options).status().message(),
              AllOf(HasSubstr("batchx3xheightx?"), HasSubstr("given as 1x6x5")));
  options.input = {3, 6};
  EXPECT_THAT(ReadOnnx(maker.Bytes(), options).status().message(),
              HasSubstr("3 dimensions of a sample"));
}

TEST(OnnxFiles, ExternalFilesStayInTheFolderOfTheModel) {
  const std::string folder = testing::TempDir() + "/onnx-external", model = folder + "/m.onnx";
  ASSERT_EQ(std::system(("mkdir -p " + folder + "/below").c_str()), 0);
  ASSERT_TRUE(platform::WriteFile(testing::TempDir() + "/outside.bin", "12345678").ok());
  ASSERT_TRUE(
      platform::WriteFile(folder + "/below/inside.bin", std::string("\0\0\0\0\0\0\x80\x3f", 8))
          .ok());
  (void)std::remove((folder + "/link.bin").c_str());
  ASSERT_EQ(symlink("../outside.bin", (folder + "/link.bin").c_str()), 0);
  const auto read = [&](const char* location, const char* offset) {
    ModelMaker maker({1});
    pb::Tensor& w = maker.Floats("w", {1}, {});
    w.set_data_location(1);
    for (const auto& [key, value] : {std::pair{"location", location}, {"offset", offset}}) {
      auto* entry = w.add_external_data();
      entry->set_key(key);
      entry->set_value(value);
    }
    maker.Node("Mul", {"x", "w"}, {"y"});
    EXPECT_TRUE(platform::WriteFile(model, maker.Bytes()).ok());
    return ReadOnnxFile(model, {});
  };
  const auto inside = read("below/inside.bin", "4");
  ASSERT_TRUE(inside.ok()) << inside.status();
  EXPECT_EQ(*inside->graph.parameters[0].values, std::vector<float>{1});
  for (const std::string& location :
       {std::string("../outside.bin"), testing::TempDir() + "/outside.bin", std::string("link.bin"),
        std::string("below/../../outside.bin"), std::string()}) {
    const auto status = read(location.c_str(), "0").status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << location;
    EXPECT_THAT(status.message(), AllOf(HasSubstr("m.onnx: tensor \"w\": \"" + location),
                                        HasSubstr("outside the model's directory")));
  }
  EXPECT_EQ(read("below/inside.bin", "8").status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(read("none.bin", "0").status().code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(read("below", "0").status().code(), absl::StatusCode::kInvalidArgument);
}

TEST(OnnxFiles, AMissingFileIsSaid) {
  const auto status = ReadOnnxFile(testing::TempDir() + "/none.onnx", {}).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kNotFound);
  EXPECT_THAT(status.message(), HasSubstr("none.onnx: cannot be opened"));
}

}  // namespace
}  // namespace gg::model::onnx
