// SPDX-License-Identifier: Apache-2.0
//
// Shards for tests, and what their samples must be.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_WEBDATASET_SHARD_FILES_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_WEBDATASET_SHARD_FILES_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "worker/data/dataset.h"
#include "worker/data/formats/webdataset/tar.h"
#include "worker/data/image/image.h"

namespace gg {

using TarFiles = std::vector<std::pair<std::string, std::string>>;  // name and content

inline absl::Span<const uint8_t> BytesOfText(absl::string_view text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

inline std::string TarOf(const TarFiles& files) {
  std::string tar;
  for (const auto& [name, content] : files) AppendTarMember(name, BytesOfText(content), tar);
  AppendTarEnd(tar);
  return tar;
}

// 3 x 2 pixels that depend on `id`, and `padding` bytes that a decoder ignores.
inline std::string PngOf(int id, size_t padding = 0) {
  const auto value = static_cast<uint8_t>(id);
  return *EncodePng({3, 2, 1, std::vector<uint8_t>(6, value)}) +
         std::string(padding, static_cast<char>(value));
}

// Sample i has PngOf(i) and the label i % 3.
inline std::string ShardOf(int first, int count, size_t padding = 0) {
  TarFiles files;
  for (int i = first; i < first + count; ++i) {
    files.emplace_back(absl::StrCat(i, ".cls"), absl::StrCat(i % 3));
    files.emplace_back(absl::StrCat(i, ".png"), PngOf(i, padding));
  }
  return TarOf(files);
}

inline void ExpectSamples(const Dataset& data, int first, int count, size_t padding = 0) {
  ASSERT_EQ(data.size(), count);
  std::vector<uint8_t> record;
  for (int i = 0; i < count; ++i) {
    ASSERT_EQ(data.Read(i, record), absl::OkStatus());
    EXPECT_TRUE(std::string(record.begin(), record.end()) == PngOf(first + i, padding)) << i;
    EXPECT_EQ(data.label(i), (first + i) % 3);
  }
}

inline void ExpectRefusal(const absl::Status& status, absl::StatusCode code,
                          const std::string& text) {
  EXPECT_EQ(status.code(), code) << status;
  EXPECT_THAT(std::string(status.message()), ::testing::HasSubstr(text));
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_DATA_WEBDATASET_SHARD_FILES_H_
