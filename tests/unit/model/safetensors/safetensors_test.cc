// SPDX-License-Identifier: Apache-2.0
#include "model/safetensors/safetensors.h"

#include <cstring>
#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "platform/file.h"

namespace gg::model {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Pair;

std::string File(const std::string& header, size_t data_bytes) {
  const uint64_t length = header.size();
  std::string file(reinterpret_cast<const char*>(&length), sizeof(length));
  return file + header + std::string(data_bytes, '\0');
}

TEST(Safetensors, WhatTheLibraryWroteIsRead) {
  const auto file = platform::ReadFile(GG_TESTDATA "/library.safetensors", 1 << 20);
  ASSERT_TRUE(file.ok()) << file.status();
  const auto header = ReadSafetensorsHeader(*file);
  ASSERT_TRUE(header.ok()) << header.status();
  EXPECT_THAT(header->metadata, ElementsAre(Pair("format", "pt")));
  ASSERT_EQ(header->tensors.size(), 4u);
  for (const StoredTensor& tensor : header->tensors) {
    const auto values = ReadTensor(*file, *header, tensor);
    if (tensor.name == "bn.num_batches_tracked") {
      EXPECT_THAT(tensor.shape, IsEmpty());
      EXPECT_THAT(values.status().message(), HasSubstr("is of type I64"));
      continue;
    }
    ASSERT_TRUE(values.ok()) << values.status();
    EXPECT_THAT(tensor.shape, ElementsAre(2, 3));
    const float least = 1.0f / (1 << 20);
    if (tensor.name == "a.brain") {
      EXPECT_THAT(*values, ElementsAre(0, -1.5f, least, 65536, 0.333984375f, 1));
    } else {
      EXPECT_THAT(*values, ElementsAre(0, -1.5f, least, 65504, 0.333251953125f, 1)) << tensor.name;
    }
  }
}

TEST(Safetensors, WhatIsWrittenIsRead) {
  const std::vector<float> weight = {1, 2, 3, 4, 5, 6}, bias = {-1};
  const std::vector<TensorToStore> tensors = {
      {"fc.weight", {2, 3}, weight}, {"fc.bias", {}, bias}, {"none", {0, 3}, {}}};
  const auto file = WriteSafetensors(tensors, {{"step", "7"}});
  ASSERT_TRUE(file.ok()) << file.status();
  const auto header = ReadSafetensorsHeader(*file);
  ASSERT_TRUE(header.ok()) << header.status();
  EXPECT_EQ(header->data_at % 8, 0);
  EXPECT_THAT(header->metadata, ElementsAre(Pair("step", "7")));
  ASSERT_EQ(header->tensors.size(), 3u);
  for (size_t i = 0; i < tensors.size(); ++i) {
    EXPECT_EQ(header->tensors[i].name, tensors[i].name);
    EXPECT_EQ(header->tensors[i].shape, tensors[i].shape);
    const auto values = ReadTensor(*file, *header, header->tensors[i]);
    ASSERT_TRUE(values.ok()) << values.status();
    EXPECT_EQ(*values, std::vector<float>(tensors[i].values.begin(), tensors[i].values.end()));
  }
}

TEST(Safetensors, NamesAndValuesThatDoNotFitAreNotWritten) {
  const std::vector<float> one = {1};
  const auto words = [](std::vector<TensorToStore> tensors) {
    return std::string(WriteSafetensors(tensors, {}).status().message());
  };
  EXPECT_THAT(words({{"a", {1}, one}, {"a", {1}, one}}), HasSubstr("the name is taken"));
  EXPECT_THAT(words({{"__metadata__", {1}, one}}), HasSubstr("the name is taken"));
  EXPECT_THAT(words({{"a", {2}, one}}), HasSubstr("has 1 values, 2 holds 2"));
}

struct Mistake {
  const char* name;
  std::string file;
  const char* words;
};
void PrintTo(const Mistake& m, std::ostream* out) {
  *out << m.name;
}
class SafetensorsMistakes : public testing::TestWithParam<Mistake> {};

TEST_P(SafetensorsMistakes, AreRefusedWithAReason) {
  const auto status = ReadSafetensorsHeader(GetParam().file).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << status;
  EXPECT_THAT(status.message(), HasSubstr(GetParam().words));
}

std::string Tensor(const char* offsets, const char* shape = "[1]", const char* type = "F32") {
  return absl::StrCat(R"({"dtype":")", type, R"(","shape":)", shape, R"(,"data_offsets":)", offsets,
                      "}");
}
// Tensors a and, if given, b.
std::string Tensors(const std::string& a, const std::string& b, size_t data) {
  return File(absl::StrCat(R"({"a":)", a, b.empty() ? "" : R"(,"b":)", b, "}"), data);
}

INSTANTIATE_TEST_SUITE_P(
    , SafetensorsMistakes,
    testing::Values(
        Mistake{"Empty", "", "it has 0 bytes"},
        Mistake{"CutInTheLength", "1234567", "it has 7 bytes"},
        Mistake{"LengthBeyondTheFile", File("{}", 0).substr(0, 9), "does not fit into its 9"},
        Mistake{"AbsurdLength", std::string(16, '\xff'), "does not fit"},
        Mistake{"NoHeader", File("", 8), "must begin with {"},
        Mistake{"HeaderIsAList", File("[]", 0), "must begin with {"},
        Mistake{"NoJson", File("{\"a\":", 0), "is not valid JSON at byte"},
        Mistake{"TwoDocuments", File("{}{}", 0), "is not valid JSON"},
        Mistake{"BadText", File("{\"\xff\":1}", 0), "is not valid JSON"},
        Mistake{"Overlap", Tensors(Tensor("[0,4]"), Tensor("[0,4]"), 8),
                "inside the tensor before"},
        Mistake{"PartlyOverlapping", Tensors(Tensor("[0,8]", "[2]"), Tensor("[4,8]"), 8),
                "tensor \"b\": its data begins at 4, inside the tensor before it, which ends at 8"},
        Mistake{"Hole", Tensors(Tensor("[0,4]"), Tensor("[8,12]"), 12),
                "tensor \"b\": its data begins at 8, after a hole"},
        Mistake{"HoleAtTheBegin", Tensors(Tensor("[4,8]"), "", 8), "after a hole"},
        Mistake{"CutOff", Tensors(Tensor("[0,4]"), "", 3), "take 4 bytes of data, the file has 3"},
        Mistake{"TooLong", Tensors(Tensor("[0,4]"), "", 5), "take 4 bytes of data, the file has 5"},
        Mistake{"OffsetsOfAnotherSize", Tensors(Tensor("[0,8]"), "", 8),
                "tensor \"a\": is 1 of F32, 4 bytes, its data_offsets are 0 to 8"},
        Mistake{"OffsetsBackwards", Tensors(Tensor("[4,0]"), "", 4), "data_offsets are 4 to 0"},
        Mistake{"AbsurdShape",
                Tensors(Tensor("[0,4]", "[4294967296,4294967296,4294967296]"), "", 4),
                "at most 2^40 elements"},
        Mistake{"NegativeShape", Tensors(Tensor("[0,4]", "[-1]"), "", 4), "is the number -1"},
        Mistake{"BrokenShape", Tensors(Tensor("[0,4]", "[1.5]"), "", 4), "is the number 1.5"},
        Mistake{"HugeNumber", Tensors(Tensor("[0,18446744073709551615]"), "", 4),
                "is the number 18446744073709551615"},
        Mistake{"ThreeOffsets", Tensors(Tensor("[0,4,8]"), "", 4), "more than two numbers"},
        Mistake{"OneOffset", Tensors(Tensor("[0]"), "", 4), "two data_offsets"},
        Mistake{"NestedShape", Tensors(Tensor("[0,4]", "[[1]]"), "", 4), "\"shape\" is a list"},
        Mistake{"UnknownType", Tensors(Tensor("[0,4]", "[1]", "F31"), "", 4),
                "dtype \"F31\" is unknown"},
        Mistake{"MissingField", File(R"({"a":{"dtype":"F32","shape":[1]}})", 4),
                "must have dtype, shape and two data_offsets"},
        Mistake{"UnknownField",
                File(R"({"a":{"dtype":"F32","shape":[1],"data_offsets":[0,4],"x":1}})", 4),
                "tensor \"a\": \"x\" is unknown"},
        Mistake{"FieldTwice",
                File(R"({"a":{"dtype":"F32","dtype":"F32","shape":[1],"data_offsets":[0,4]}})", 4),
                "tensor \"a\": \"dtype\" is there twice"},
        Mistake{
            "NameTwice",
            File(absl::StrCat(R"({"a":)", Tensor("[0,4]"), R"(,"a":)", Tensor("[4,8]"), "}"), 8),
            "its header: \"a\" is there twice"},
        Mistake{"MetadataTwice", File(R"({"__metadata__":{"a":"1","a":"2"}})", 0),
                "\"a\" is there twice"},
        Mistake{"MetadataIsNoText", File(R"({"__metadata__":{"a":1}})", 0), "is the number 1"},
        Mistake{"MetadataIsDeep", File(R"({"__metadata__":{"a":{}}})", 0), "is an object"},
        Mistake{"TensorIsText", File(R"({"a":"b"})", 0), "\"a\" is text"},
        Mistake{"TensorIsNull", File(R"({"a":null})", 0), "\"a\" is null"}),
    [](const auto& test) { return test.param.name; });

TEST(SafetensorsFiles, TheHeaderIsReadWithoutTheData) {
  const std::string path = testing::TempDir() + "/safetensors-header";
  const auto of_file = ReadSafetensorsHeaderOf(GG_TESTDATA "/library.safetensors");
  ASSERT_TRUE(of_file.ok()) << of_file.status();
  EXPECT_EQ(of_file->tensors.size(), 4u);
  ASSERT_TRUE(platform::WriteFile(path, Tensors(Tensor("[0,4]"), "", 3)).ok());
  EXPECT_THAT(ReadSafetensorsHeaderOf(path).status().message(),
              HasSubstr("safetensors-header: its tensors take 4 bytes of data, the file has 3"));
  ASSERT_TRUE(platform::WriteFile(path, "123").ok());
  EXPECT_THAT(ReadSafetensorsHeaderOf(path).status().message(), HasSubstr("it has 3 bytes"));
}

TEST(SafetensorsFiles, DeepNestingIsNoTrouble) {
  std::string header = "{\"a\":";
  for (int i = 0; i < 1000000; ++i) header += '[';
  EXPECT_THAT(ReadSafetensorsHeader(File(header, 0)).status().message(), HasSubstr("is a list"));
}

}  // namespace
}  // namespace gg::model
