// SPDX-License-Identifier: Apache-2.0
// A small file must not take all memory through the files that it names.
#include "model/onnx/external_data.h"

#include <string>

#include "gmock/gmock.h"
#include "model/onnx/reader.h"
#include "tests/unit/model/onnx/model_maker.h"

namespace gg::model::onnx {
namespace {

using testing::HasSubstr;

void AddOutside(ModelMaker& m, const char* name, int64_t floats, const char* location,
                const char* offset) {
  pb::Tensor& tensor = m.Floats(name, {floats}, {});
  tensor.set_data_location(1);
  for (const auto& [key, value] : {std::pair{"location", location}, {"offset", offset}}) {
    auto* entry = tensor.add_external_data();
    entry->set_key(key);
    entry->set_value(value);
  }
}

TEST(ExternalData, TensorsThatShareBytesAreRefused) {
  ModelMaker m({4});
  AddOutside(m, "a", 4, "weights.bin", "16");
  AddOutside(m, "before", 4, "weights.bin", "0");
  AddOutside(m, "elsewhere", 4, "other.bin", "16");
  EXPECT_TRUE(CheckExternalData(m.graph(), 1000).ok());
  AddOutside(m, "b", 4, "./weights.bin", "28");
  EXPECT_THAT(CheckExternalData(m.graph(), 1000).message(),
              HasSubstr("\"a\" and \"b\" both have byte 28 of weights.bin"));
}

TEST(ExternalData, MoreThanMemoryHoldsIsRefusedBeforeAnythingIsRead) {
  ModelMaker m({4});
  AddOutside(m, "a", 100, "a.bin", "0");
  AddOutside(m, "b", 100, "b.bin", "0");
  EXPECT_TRUE(CheckExternalData(m.graph(), 1600).ok());
  EXPECT_TRUE(absl::IsResourceExhausted(CheckExternalData(m.graph(), 1599)));
  AddOutside(m, "c", kMostElements, "c.bin", "0");
  EXPECT_THAT(ReadOnnx(m.Bytes(), {.folder = "."}).status().message(),
              HasSubstr("use a smaller model or more memory"));
}

}  // namespace
}  // namespace gg::model::onnx
