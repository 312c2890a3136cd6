// SPDX-License-Identifier: Apache-2.0
#include "worker/ddp/rename_watch.h"

#include <sys/resource.h>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace gg::rename_watch_test {
namespace {

// The limit of descriptors gives the same error as that of inotify instances.
TEST(RenameWatchTest, ARefusedInstanceNamesItsLimit) {
  rlimit usual = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &usual), 0);
  const rlimit none = {.rlim_cur = 0, .rlim_max = usual.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &none), 0);
  const RenameWatch refused(".", {"saves"});
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &usual), 0);
  EXPECT_THAT(std::string(refused.fault().message()),
              testing::HasSubstr("fs.inotify.max_user_instances"));
}

}  // namespace
}  // namespace gg::rename_watch_test
