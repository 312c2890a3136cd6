// SPDX-License-Identifier: Apache-2.0
//
// A data directory and a cache for tests of OpenData.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_FORMATS_OPEN_DATA_FIXTURE_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_FORMATS_OPEN_DATA_FIXTURE_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/test_files.h"
#include "worker/data/formats/open_data.h"
#include "worker/data/image/image.h"

namespace gg {

class OpenDataTest : public ::testing::Test {
 protected:
  static DataSpec Spec(const std::string& path, const std::string& format = "idx") {
    DataSpec spec;
    spec.format = format;
    spec.path = path;
    return spec;
  }
  DataSpec Auto(const std::string& below = "") const { return Spec(folder_.In(below), "auto"); }

  // An error throws, which fails the test with its message.
  OpenedData Open(const DataSpec& spec) const { return OpenData(spec, options_).value(); }
  void ExpectRefused(const DataSpec& spec, absl::StatusCode code, const std::string& first,
                     const std::string& second) const {
    const absl::Status status = OpenData(spec, options_).status();
    EXPECT_EQ(status.code(), code) << status;
    EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr(first));
    EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr(second));
  }

  void Write(const std::string& name, const std::vector<uint8_t>& content) const {
    folder_.Write(name, {reinterpret_cast<const char*>(content.data()), content.size()});
  }
  static std::string Png(int side = 4) {
    return *EncodePng({side, side, 1, std::vector<uint8_t>(static_cast<size_t>(side * side))});
  }
  void WriteImages(const std::vector<std::string>& names, int side = 4) const {
    for (const std::string& name : names) folder_.Write(name, Png(side));
  }
  // Two images each of the classes cat and dog.
  void WritePets(const std::string& in) const {
    WriteImages({in + "/cat/0.png", in + "/cat/1.png", in + "/dog/0.png", in + "/dog/1.png"});
  }

  static std::vector<uint8_t> RecordOf(const Dataset& set, int64_t i) {
    std::vector<uint8_t> record;
    EXPECT_EQ(set.Read(i, record), absl::OkStatus());
    return record;
  }
  static std::vector<int32_t> LabelsOf(const Dataset& set) {
    std::vector<int32_t> labels;
    for (int64_t i = 0; i < set.size(); ++i) labels.push_back(set.label(i));
    return labels;
  }
  std::vector<std::string> NamesOf(const Dataset& set) const {
    std::vector<std::string> names;
    for (int64_t i = 0; i < set.size(); ++i) {
      names.push_back(set.Name(i).substr(folder_.In("").size()));
    }
    return names;
  }
  static std::string WarningsOf(const OpenedData& data) {
    std::string text;
    for (const DataWarning& warning : data.warnings) {
      absl::StrAppend(&text, warning.field, ": ", warning.message, "; ", warning.remedy, "\n");
    }
    return text;
  }

  const TestFolder folder_, cache_;
  OpenOptions options_ = {.seed = 1, .cache_dir = cache_.path()};
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_FORMATS_OPEN_DATA_FIXTURE_H_
