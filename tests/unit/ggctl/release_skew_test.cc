// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/release_skew.h"

#include <gtest/gtest.h>

namespace gg {
namespace {

TEST(ReleaseSkew, OneMinorVersionEitherWayIsFine) {
  for (const char* near : {"1.8.0", "1.9.7", "1.10.0-rc.1"}) {
    EXPECT_TRUE(ReleasesGoTogether("1.9.2", near)) << near;
  }
  for (const char* far : {"1.7.9", "1.11.0", "2.9.2", "0.9.2", "1", "main", ""}) {
    EXPECT_FALSE(ReleasesGoTogether("1.9.2", far)) << far;
  }
}

}  // namespace
}  // namespace gg
