// SPDX-License-Identifier: Apache-2.0
#include "files/archive.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "files/selection.h"
#include "tests/support/test_files.h"

namespace gg {
namespace {

namespace fs = std::filesystem;
using testing::ElementsAre;

TEST(Selection, AgreesWithGit) {
  const TestFolder tree;
  tree.Write(".gitignore", "*.log\r\n/project/top\n");
  tree.Write("project/.gitignore",
             "\xEF\xBB\xBF"
             "data/\n# a\n*.p[yt]c  \n!keep.log\n/b\na/**/deep\nruns/**\n\\#c\n");
  tree.Write("project/a/.gitignore", "!x.log\nb\n");
  for (const char* directory : {"", "a/", "a/c/", "c/data/", "runs/", "with space/"}) {
    for (const char* name :
         {"x.log", "keep.log", "top", "b", "deep", "data", "m.pyc", "#c", "t.py"})
      tree.Write(absl::StrCat("project/", directory, name), "");
  }
  const std::string git = absl::StrCat(
      "cd ", tree.In(""),
      " && git init -q && cd project && git ls-files -o --exclude-standard > ../listed");
  ASSERT_EQ(std::system(git.c_str()), 0);
  const std::vector<std::string> expected =
      absl::StrSplit(ContentsOf(tree.In("listed")), '\n', absl::SkipEmpty());
  std::vector<std::string> paths = SelectFiles(tree.In("project")).value().paths;
  std::erase_if(paths, [](const std::string& path) { return path.ends_with('/'); });
  EXPECT_THAT(paths, testing::UnorderedElementsAreArray(expected));
}

TEST(Selection, SkipsWhatCannotTravelAndNamesWhatIsTooLarge) {
  const TestFolder tree;
  tree.Write(".gitignore", "data\n.*");
  tree.Write(".ggignore", "!data");
  for (const char* name : {"data", "env/pyvenv.cfg", "__pycache__/a"}) tree.Write(name, "");
  fs::create_symlink(".", tree.In("loop"));
  fs::create_symlink("nowhere", tree.In("dangling"));
  fs::create_symlink("data", tree.In("link"));
  EXPECT_THAT(SelectFiles(tree.In("")).value().paths, ElementsAre("data", "link"));
  fs::resize_file(tree.In("data"), kMaxArchiveBytes + 1);
  EXPECT_THAT(SelectFiles(tree.In("")).status().ToString(),
              testing::HasSubstr("with data it exceeds"));
}

TEST(Archive, KeepsContentsAndTheRightToRun) {
  const TestFolder from, to;
  const std::string large((2 << 20) + 1, 'x'), archive = from.In("archive");
  from.Write("a/large", large);
  from.Write("run", "");
  fs::permissions(from.In("run"), fs::perms::owner_all);
  ASSERT_TRUE(PackArchive(from.In(""), {"a/", "a/large", "run"}, archive).ok());
  ASSERT_TRUE(UnpackArchive(archive, to.In("")).ok());
  EXPECT_TRUE(ContentsOf(to.In("a/large")) == large);
  EXPECT_EQ(access(to.In("run").c_str(), X_OK), 0);
  EXPECT_NE(access(to.In("a/large").c_str(), X_OK), 0);
  fs::resize_file(archive, fs::file_size(archive) / 2);
  EXPECT_TRUE(absl::IsDataLoss(UnpackArchive(archive, to.In(""))));
}

TEST(Archive, WritesNothingOutside) {
  const TestFolder from, to;
  for (const char* name : {"file", "in/file", "in/link/file"}) from.Write(name, "new");
  to.Write("file", "old");
  fs::create_directory(to.In("in"));
  fs::create_symlink("..", to.In("in/link"));
  fs::create_symlink("../file", to.In("in/file"));
  for (const std::string path : {"../file", "/file", "link/file", "link/../../file", "file"}) {
    ASSERT_TRUE(PackArchive(from.In("in"), {path}, from.In("archive")).ok());
    EXPECT_EQ(UnpackArchive(from.In("archive"), to.In("in")).ok(), path == "file");
    EXPECT_EQ(ContentsOf(to.In("file")), "old") << path;
  }
}

}  // namespace

}  // namespace gg
