// SPDX-License-Identifier: Apache-2.0
//
// Small data sets on disk for the tests of ggctl. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_TESTS_UNIT_GGCTL_DATA_SAMPLE_FILES_H_
#define GOSSIPGRAD_TESTS_UNIT_GGCTL_DATA_SAMPLE_FILES_H_

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/test_files.h"
#include "worker/data/image/image.h"

namespace gg {

inline std::string PlainPng(int width, int height, std::array<uint8_t, 3> color) {
  Image image = {.width = width, .height = height, .channels = 3, .pixels = {}};
  for (int i = 0; i < width * height; ++i)
    image.pixels.insert(image.pixels.end(), color.begin(), color.end());
  return *EncodePng(image);
}

struct PetOptions {
  int side = 16;
  int train = 3, test = 1;  // of each class
  bool grey = false;
};

// pets/{train,test}/{cat,dog}/N.png. Cats are red and dogs blue, or white and black. Returns its path.
inline std::string WritePets(const TestFolder& folder, const PetOptions& options = {}) {
  const uint8_t other = options.grey ? 255 : 0;
  const std::string cat = PlainPng(options.side, options.side, {255, other, other});
  const std::string dog =
      PlainPng(options.side, options.side, {0, 0, static_cast<uint8_t>(255 - other)});
  for (const auto& [split, count] : {std::pair("train", options.train), {"test", options.test}}) {
    for (int i = 0; i < count; ++i) {
      folder.Write(absl::StrCat("pets/", split, "/cat/", i, ".png"), cat);
      folder.Write(absl::StrCat("pets/", split, "/dog/", i, ".png"), dog);
    }
  }
  return folder.In("pets");
}

// `type` is "<f4" or "<i4", and `shape` a Python tuple.
template <typename T>
std::string NpyOf(const char* type, const char* shape, const std::vector<T>& values) {
  std::string header =
      absl::StrCat("{'descr': '", type, "', 'fortran_order': False, 'shape': ", shape, ", }");
  header.resize(117, ' ');
  return absl::StrCat(
      absl::string_view("\x93NUMPY\x01\x00\x76\x00", 10), header, "\n",
      absl::string_view(reinterpret_cast<const char*>(values.data()), values.size() * sizeof(T)));
}

// table/: four rows of two integer features (1 and 5) with one float target, in both splits.
inline std::string WriteRegressionTable(const TestFolder& folder) {
  for (const char* split : {"train", "test"}) {
    folder.Write(absl::StrCat("table/x_", split, ".npy"),
                 NpyOf<int32_t>("<i4", "(4, 2)", {1, 5, 1, 5, 1, 5, 1, 5}));
  }
  folder.Write("table/y_train.npy", NpyOf<float>("<f4", "(4,)", {0.5, 1.5, 2.5, 3.5}));
  folder.Write("table/y_test.npy", NpyOf<float>("<f4", "(4,)", {0.75, 1.75, 2.75, 3.75}));
  return folder.In("table");
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_GGCTL_DATA_SAMPLE_FILES_H_
