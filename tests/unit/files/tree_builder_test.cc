// SPDX-License-Identifier: Apache-2.0
#include "files/tree_builder.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "tests/support/test_files.h"

namespace gg {
namespace {

LocalFiles HashAll(const TestFolder& directory, const std::filesystem::path& copy_to = {}) {
  const FileTree tree = ListTree(directory.path(), "", Links::kKeep).value();
  return LocalFiles::Hash(directory.path(), tree, {.links = Links::kKeep, .copy_to = copy_to})
      .value();
}

TEST(LocalFiles, OnlyACopyOutlastsTheNextSave) {
  const TestFolder saves;
  saves.Write("last", "first");
  const LocalFiles copied = HashAll(saves, saves.path());
  const LocalFiles direct = HashAll(saves);
  saves.Write("last", "other");
  const FileBlock block = DistinctBlocksOf(copied.list()).at(0);
  std::string data;
  EXPECT_TRUE(absl::IsDataLoss(direct.ReadBlock(block, data)));
  EXPECT_TRUE(copied.ReadBlock(block, data).ok());
  EXPECT_EQ(data, "first");
}

TEST(LocalFiles, AFileThatKeepsItsSizeAndTimeIsHashedAgain) {
  const TestFolder saves;
  saves.Write("last", "first");
  const FileTree tree = ListTree(saves.path(), "", Links::kKeep).value();
  const HashedFiles stored = HashAll(saves).hashed();
  do {  // The kernel's clock for files is coarse.
    saves.Write("last", "other");
    SetModified(saves.In("last"), tree.at("last").modified_nanos);
  } while (ChangedNanosOf(saves.In("last")) == stored.at("last").changed_nanos);
  EXPECT_TRUE(LocalFiles::Hash(saves.path(), tree, {.stored = stored})
                  .value()
                  .HasBlock(HashOfBlock("other")));
}

TEST(TreeBuilder, ContinuesAndKeepsEqualFilesApart) {
  const TestFolder source;
  const TestFolder here;
  const TestFolder built;
  const std::string large = std::string(kFileBlockBytes, 'x') + "end";
  source.Write("large", large);
  source.Write("best", "same");
  source.Write("last", "same");
  source.Write("empty", "");
  std::filesystem::create_symlink(source.In("last"), source.In("link"));
  here.Write("renamed", "same");
  const MergedFiles files = MergeLists({HashAll(source).list()}).value();
  std::vector<TreeBuilder::Donor> donors;
  donors.push_back({HashAll(here), /*is_discarded=*/true});

  for (const size_t left : {2, 1}) {
    TreeBuilder builder(files, built.path(), /*is_durable=*/true);
    const auto missing = builder.Begin(donors, {}).value();
    ASSERT_EQ(missing.size(), left);
    const FileBlock& block = missing.back().second;
    ASSERT_TRUE(builder.Write(block, large.substr(block.offset, block.bytes)).ok());
    ASSERT_TRUE(builder.Finish().ok());
  }
  EXPECT_EQ(HashAll(built).list().DebugString(), HashAll(source).list().DebugString());
  EXPECT_TRUE(std::filesystem::equivalent(built.In("best"), here.In("renamed")));
  EXPECT_FALSE(std::filesystem::equivalent(built.In("best"), built.In("last")));
}

TEST(FileList, NamesNoPlaceOutsideItsDirectory) {
  FileList list;
  for (const char* path : {"../a", "/a", "a//b", "a/../../b", "", "."}) {
    list.Clear();
    list.add_entries()->set_path(path);
    EXPECT_FALSE(ParseFileList(list.SerializeAsString()).ok()) << path;
  }
  list.mutable_entries(0)->set_path("up");
  list.mutable_entries(0)->set_link("..");
  FileList other;
  other.add_entries()->set_path("up/");
  other.add_entries()->set_path("up/file");
  EXPECT_TRUE(MergeLists({other}).ok());
  EXPECT_FALSE(MergeLists({list, other}).ok());
}

}  // namespace
}  // namespace gg
