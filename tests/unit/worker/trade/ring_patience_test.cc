// SPDX-License-Identifier: Apache-2.0
#include "worker/trade/ring_patience.h"

#include <gtest/gtest.h>

namespace gg {
namespace {

constexpr absl::Duration kTradeDeadline = absl::Seconds(8);

TEST(RingPatience, LongWaitsUseItUpUntilAllHaveMet) {
  RingPatience patience(kTradeDeadline);
  for (int i = 0; i < 3; ++i) patience.Spend(absl::Seconds(1));
  EXPECT_TRUE(patience.left());
  patience.Spend(absl::Seconds(1));
  EXPECT_FALSE(patience.left());
  patience.Restore();
  EXPECT_TRUE(patience.left());
}

TEST(RingPatience, ShortWaitsCostNothing) {
  RingPatience patience(kTradeDeadline);
  for (int i = 0; i < 1000; ++i) patience.Spend(absl::Milliseconds(999));
  EXPECT_TRUE(patience.left());
}

}  // namespace
}  // namespace gg
