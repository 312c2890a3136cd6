// SPDX-License-Identifier: Apache-2.0
#include "platform/cache_folder.h"
#include "tests/support/test_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

#include "absl/strings/match.h"
#include "gtest/gtest.h"

namespace gg {
namespace {

class CacheFolder : public testing::Test {
 protected:
  // A variable as it was, again at the end.
  class Variable {
   public:
    Variable(const char* name, const char* value) : name_(name) {
      if (const char* before = std::getenv(name); before != nullptr) {
        had_ = true;
        before_ = before;
      }
      if (value == nullptr) {
        unsetenv(name);
      } else {
        setenv(name, value, 1);
      }
    }
    ~Variable() {
      if (had_) {
        setenv(name_, before_.c_str(), 1);
      } else {
        unsetenv(name_);
      }
    }

   private:
    const char* const name_;
    bool had_ = false;
    std::string before_;
  };
};

TEST_F(CacheFolder, FollowsTheBaseDirectories) {
  {
    const Variable cache("XDG_CACHE_HOME", "/somewhere"), home("HOME", "/base");
    EXPECT_EQ(DefaultCacheFolder(), "/somewhere/gossipgrad");
  }
  for (const char* unusable : {"", "relative", static_cast<const char*>(nullptr)}) {
    const Variable cache("XDG_CACHE_HOME", unusable), home("HOME", "/base");
    EXPECT_EQ(DefaultCacheFolder(), "/base/.cache/gossipgrad");
  }
  const Variable cache("XDG_CACHE_HOME", nullptr), home("HOME", nullptr);
  EXPECT_EQ(DefaultCacheFolder(), "");
}

TEST_F(CacheFolder, IsMadeWithWhatIsAboveIt) {
  const TestFolder base;
  EXPECT_TRUE(MakeCacheFolder(base.In("a/b")).ok());
  EXPECT_TRUE(MakeCacheFolder(base.In("a/b")).ok());
  EXPECT_EQ(access(base.In("a/b").c_str(), W_OK), 0);
}

TEST_F(CacheFolder, BelowAFileItCannotBe) {
  const TestFolder folder;
  folder.Write("file", "x");
  const std::string file = folder.In("file");
  const absl::Status status = MakeCacheFolder(file + "/folder");
  EXPECT_FALSE(status.ok());
  EXPECT_TRUE(absl::StrContains(status.message(), file)) << status;
}

}  // namespace
}  // namespace gg
