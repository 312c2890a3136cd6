// SPDX-License-Identifier: Apache-2.0
#include "platform/file.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <string>

#include "gmock/gmock.h"

namespace gg::platform {
namespace {

using testing::HasSubstr;

std::string Path(const char* name) {
  return testing::TempDir() + "/model-file-" + name;
}

TEST(ModelFile, WhatIsWrittenIsReadAndReplacesWhatWasThere) {
  const std::string path = Path("written");
  ASSERT_TRUE(WriteFile(path, "first, longer").ok());
  ASSERT_TRUE(WriteFile(path, std::string("a\0b", 3)).ok());
  EXPECT_EQ(ReadFile(path, 100).value(), std::string("a\0b", 3));
  for (const auto& entry : std::filesystem::directory_iterator(testing::TempDir())) {
    const std::string name = entry.path().filename().string();
    EXPECT_FALSE(name.starts_with("model-file-written.")) << name;
  }
}

// Containers on one volume have the same process id too.
TEST(ModelFile, TwoWritersWithOneProcessIdLeaveTheContentOfOne) {
  const std::string path = Path("twice");
  const absl::Status written = FillFile(path, 0600, [&](AppendToFile append) {
    EXPECT_EQ(append("first"), absl::OkStatus());
    EXPECT_EQ(WriteFile(path, "the other writer's"), absl::OkStatus());
    return append(" writer's");
  });
  EXPECT_EQ(written, absl::OkStatus());
  EXPECT_EQ(ReadFile(path, 100).value(), "first writer's");
}

TEST(ModelFile, LargerFilesThanAskedForAreRefused) {
  ASSERT_TRUE(WriteFile(Path("ten"), "0123456789").ok());
  EXPECT_TRUE(ReadFile(Path("ten"), 10).ok());
  const auto status = ReadFile(Path("ten"), 9).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(status.message(), HasSubstr("ten: 10 bytes, at most 9 are read"));
}

TEST(ModelFile, AFileThatStatesNoSizeIsReadToItsEnd) {
  ASSERT_EQ(FileBytes("/proc/self/smaps").value(), 0);
  const std::string maps = ReadFile("/proc/self/smaps", 1 << 30).value();
  EXPECT_GT(maps.size(), 8192);
  EXPECT_THAT(maps, HasSubstr("[stack]"));
  EXPECT_TRUE(absl::IsInvalidArgument(ReadFile("/proc/self/smaps", 100).status()));
}

TEST(ModelFile, NoFileLiesBelowAFile) {
  EXPECT_TRUE(absl::IsNotFound(ReadFile("/dev/null/config", 100).status()));
}

TEST(ModelFile, RangesAreInsideTheFile) {
  ASSERT_TRUE(WriteFile(Path("ten"), "0123456789").ok());
  const auto read = [](int64_t offset, int64_t length) {
    return ReadRangeInFolder(testing::TempDir(), "model-file-ten", offset, length, 10);
  };
  EXPECT_EQ(read(2, 3).value(), "234");
  EXPECT_EQ(read(7, -1).value(), "789");
  EXPECT_EQ(read(10, 0).value(), "");
  for (const auto& [offset, length] :
       {std::pair<int64_t, int64_t>{8, 3}, {11, 0}, {-1, 2}, {0, -2}, {9, int64_t{1} << 62}}) {
    EXPECT_EQ(read(offset, length).status().code(), absl::StatusCode::kDataLoss)
        << offset << " " << length;
  }
}

TEST(ModelFile, WhatIsNoRegularFileIsNeitherReadNorReplaced) {
  const std::string folder = Path("folder"), pipe = Path("pipe");
  std::filesystem::create_directory(folder);
  (void)std::remove(pipe.c_str());
  ASSERT_EQ(mkfifo(pipe.c_str(), 0600), 0);
  for (const std::string& path : {folder, pipe}) {
    EXPECT_THAT(ReadFile(path, 10).status().message(), HasSubstr("not a regular file")) << path;
    EXPECT_THAT(WriteFile(path, "x").message(), HasSubstr("not a regular file")) << path;
  }
  (void)std::remove(pipe.c_str());
}

TEST(ModelFile, WhetherThereIsRoomIsKnownBefore) {
  const std::string path = Path("room");
  ASSERT_TRUE(WriteFile(path, "earlier").ok());
  EXPECT_TRUE(CheckWritable(path, 1000).ok());
  EXPECT_TRUE(CheckWritable(path, 0).ok());
  const absl::Status full = CheckWritable(path, int64_t{1} << 62);
  EXPECT_EQ(full.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_THAT(full.message(),
              HasSubstr("model-file-room: has no room for 4611686018427387904 bytes"));
  EXPECT_EQ(ReadFile(path, 100).value(), "earlier");
  for (const auto& entry : std::filesystem::directory_iterator(testing::TempDir())) {
    EXPECT_FALSE(entry.path().filename().string().starts_with("model-file-room."));
  }
  EXPECT_FALSE(CheckWritable(Path("none/file"), 1).ok());
}

TEST(ModelFile, AMissingFolderIsSaid) {
  EXPECT_EQ(WriteFile(Path("none/file"), "x").code(), absl::StatusCode::kNotFound);
  EXPECT_EQ(ReadFile(Path("none/file"), 1).status().code(), absl::StatusCode::kNotFound);
}

TEST(ModelFile, AnErrorOfTheDiskIsNoLostPartner) {
  ASSERT_TRUE(WriteFile(Path("plain"), "x").ok());
  EXPECT_EQ(WriteFile(Path("plain") + "/below", "x").code(), absl::StatusCode::kUnknown);
  EXPECT_EQ(MakeFolder(Path("plain") + "/below").code(), absl::StatusCode::kUnknown);
}

TEST(ModelFile, AFolderIsMadeWithThoseAboveIt) {
  const std::string top = Path("made");
  std::filesystem::remove_all(top);
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(MakeFolder(top + "/a/b").ok());
  ASSERT_TRUE(WriteFile(top + "/a/b/file", "x").ok());
  EXPECT_THAT(MakeFolder(top + "/a/b/file/c").message(), HasSubstr("b/file/c: cannot be created"));
}

}  // namespace
}  // namespace gg::platform
