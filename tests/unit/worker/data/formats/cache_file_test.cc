// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/cache_file.h"
#include "core/hasher.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>

#include "tests/support/test_files.h"
#include "worker/data/formats/record_index.h"

namespace gg {
namespace {

class DataCache : public ::testing::Test {
 protected:
  // The path of the file, whose content is `version`.
  std::filesystem::path Get(const std::string& key, const std::string& version) {
    const auto file = CachedFile(options_, key, version, [&](AppendBytes append) {
                        ++made_;
                        return append(TextBytes(version));
                      }).value();
    std::vector<uint8_t> content(file->size());
    EXPECT_EQ(file->ReadAt(0, absl::MakeSpan(content)), absl::OkStatus());
    EXPECT_EQ(std::string(content.begin(), content.end()), version);
    return file->name();
  }

  const TestFolder cache_;
  OpenOptions options_ = {.cache_dir = cache_.path()};
  int made_ = 0;
};

TEST_F(DataCache, MakesEachVersionOnceAndReplacesACutFile) {
  const auto first = Get("key", "one");
  EXPECT_EQ(Get("key", "one"), first);
  EXPECT_EQ(made_, 1);
  std::filesystem::resize_file(Get("key", "two"), 1);
  EXPECT_FALSE(std::filesystem::exists(first));
  Get("key", "two");
  EXPECT_EQ(made_, 3);
}

TEST_F(DataCache, WorksWithoutAUsableDirectory) {
  cache_.Write("file", "");
  for (const std::string& directory : {std::string(), cache_.In("file")}) {
    options_.cache_dir = directory;
    Get("key", "one");
  }
  EXPECT_EQ(made_, 2);
}

TEST_F(DataCache, DeletesLeftoversAndWhatIsLongUnused) {
  const auto old = Get("old", "1"), used = Get("used", "1"), killed = Get("killed", "1");
  std::filesystem::rename(killed, killed.parent_path() / "partial");
  for (const auto& directory : {old.parent_path(), used.parent_path()}) {
    std::filesystem::last_write_time(
        directory, std::filesystem::last_write_time(directory) - std::chrono::hours(31 * 24));
  }
  Get("used", "1");
  Get("new", "1");
  EXPECT_FALSE(std::filesystem::exists(old.parent_path()));
  EXPECT_FALSE(std::filesystem::exists(killed.parent_path()));
  EXPECT_TRUE(std::filesystem::exists(used));
}

TEST_F(DataCache, SecondMakerWaitsUntilItIsCancelledAndAFailureLeavesNothing) {
  OpenOptions impatient = options_;
  impatient.may_continue = [] { return absl::CancelledError("stop"); };
  const auto failed = CachedFile(options_, "key", "1", [&](AppendBytes) {
    return CachedFile(impatient, "key", "1",
                      [](AppendBytes) {
                        ADD_FAILURE() << "two makers at once";
                        return absl::OkStatus();
                      })
        .status();
  });
  EXPECT_EQ(failed.status(), absl::CancelledError("stop"));
  Get("key", "1");
  EXPECT_EQ(made_, 1);
}

TEST_F(DataCache, IndexKeepsItsEntriesAndIsBuiltAgainWhenCorrupt) {
  const auto check = [&] {
    const auto index = RecordIndex::Cached(options_, "key", "1", [&](IndexBuilder& builder) {
                         ++made_;
                         builder.Add({"first", 1, 2, 3, 4});
                         builder.Add({"second", 5, 6, uint64_t{1} << 40, 8});
                         for (int i = 0; i < 150; ++i) builder.Skip("name", "reason");
                         builder.SetNotes({"", "note"});
                         return absl::OkStatus();
                       }).value();
    ASSERT_EQ(index->size(), 2);
    EXPECT_EQ(index->entry(0).name, "first");
    const IndexEntry entry = index->entry(1);
    EXPECT_EQ(std::tuple(entry.name, entry.label, entry.shard, entry.offset, entry.length),
              std::tuple("second", 5, 6u, uint64_t{1} << 40, 8u));
    EXPECT_EQ(index->notes(), (std::vector<std::string>{"", "note"}));
    EXPECT_EQ(index->skipped_count(), 150);
    EXPECT_EQ(index->skipped().size(), OpenedData::kMaxSkippedListed);
  };
  check();
  check();
  EXPECT_EQ(made_, 1);
  for (const auto& file : std::filesystem::recursive_directory_iterator(cache_.path())) {
    if (file.is_regular_file()) std::fstream(file.path(), std::ios::in | std::ios::out) << 'X';
  }
  check();
  EXPECT_EQ(made_, 2);
}

}  // namespace
}  // namespace gg
