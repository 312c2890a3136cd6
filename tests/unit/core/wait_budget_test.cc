// SPDX-License-Identifier: Apache-2.0
#include "core/wait_budget.h"

#include "gtest/gtest.h"

namespace gg {

TEST(WaitBudget, OnlyLongWaitsUseItUpUntilItIsReset) {
  WaitBudget budget(absl::Seconds(4), absl::Seconds(1));
  budget.Spend(absl::Milliseconds(999));
  budget.Spend(absl::Seconds(1));
  EXPECT_EQ(budget.left(), absl::Seconds(3));
  budget.Spend(absl::Seconds(5));
  EXPECT_EQ(budget.left(), absl::ZeroDuration());
  budget.Reset();
  EXPECT_EQ(budget.left(), absl::Seconds(4));
}

}  // namespace gg
