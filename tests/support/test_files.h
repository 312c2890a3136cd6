// SPDX-License-Identifier: Apache-2.0
//
// Files of tests. Thread-safety: a TestFolder is thread-compatible.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_TEST_FILES_H_
#define GOSSIPGRAD_TESTS_SUPPORT_TEST_FILES_H_

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include "absl/strings/string_view.h"

namespace gg {

// "" where there is no such file.
inline std::string ContentsOf(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path, std::ios::binary).rdbuf();
  return text.str();
}

// A folder for one test, which goes with the object and everything in it.
class TestFolder {
 public:
  TestFolder() : TestFolder(::testing::TempDir()) {}
  explicit TestFolder(const std::filesystem::path& parent) {
    std::string pattern = (parent / "gg-test-XXXXXX").string();
    EXPECT_NE(mkdtemp(pattern.data()), nullptr) << pattern;
    path_ = pattern;
  }
  ~TestFolder() { std::filesystem::remove_all(path_); }
  TestFolder(const TestFolder&) = delete;
  TestFolder& operator=(const TestFolder&) = delete;

  const std::filesystem::path& path() const { return path_; }
  std::string In(const std::string& name) const { return (path_ / name).string(); }
  // With the folders that `name` lies in.
  void Write(const std::string& name, absl::string_view content) const {
    std::filesystem::create_directories((path_ / name).parent_path());
    std::ofstream file(path_ / name, std::ios::binary | std::ios::trunc);
    file.write(content.data(), static_cast<std::streamsize>(content.size()));
  }

 private:
  std::filesystem::path path_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SUPPORT_TEST_FILES_H_
