// SPDX-License-Identifier: Apache-2.0
#include "platform/parallel.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "platform/affinity.h"

namespace gg {
namespace {

absl::Status AlwaysContinue() {
  return absl::OkStatus();
}

absl::Status WorkUntilUnneeded(MayContinue may_continue) {
  while (may_continue().ok()) std::this_thread::yield();
  return may_continue();
}

TEST(ForEachInParallel, RunsEachIndexOnce) {
  for (const size_t count : {0, 1, 100}) {
    std::vector<int> runs(count);
    EXPECT_TRUE(ForEachInParallel(count, 4, AlwaysContinue, [&](size_t index, MayContinue) {
                  ++runs[index];
                  return absl::OkStatus();
                }).ok());
    EXPECT_THAT(runs, testing::Each(1));
  }
}

// Index 1 fails first, which ends index 2; only then does index 0 fail.
TEST(ForEachInParallel, ReturnsTheErrorOfTheLowestIndex) {
  std::atomic<bool> last_has_begun = false;
  std::atomic<bool> last_has_ended = false;
  const auto work = [&](size_t index, MayContinue may_continue) {
    if (index == 2) {
      last_has_begun = true;
      EXPECT_TRUE(absl::IsCancelled(WorkUntilUnneeded(may_continue)));
      last_has_ended = true;
    }
    while (!(index == 0 ? last_has_ended : last_has_begun)) std::this_thread::yield();
    return absl::DataLossError(absl::StrCat(index));
  };
  EXPECT_EQ(ForEachInParallel(100, 3, AlwaysContinue, work), absl::DataLossError("0"));
}

TEST(ForEachInParallel, TheCallerCanStopIt) {
  const std::thread::id caller = std::this_thread::get_id();
  std::atomic<int> begun = 0;
  const auto may_continue = [&] {
    EXPECT_EQ(std::this_thread::get_id(), caller);
    return begun < 2 ? absl::OkStatus() : absl::AbortedError("stop");
  };
  const auto work = [&](size_t, MayContinue own) {
    ++begun;
    return WorkUntilUnneeded(own);
  };
  EXPECT_EQ(ForEachInParallel(100, 2, may_continue, work), absl::AbortedError("stop"));
  EXPECT_EQ(begun, 2);
}

TEST(UsableCpus, AreThoseOfTheNamedThread) {
  const int all = UsableCpus();
  std::jthread([all] {
    ASSERT_TRUE(SetAffinity({Affinity().front()}).ok());
    EXPECT_EQ(UsableCpus(), 1);
    EXPECT_EQ(UsableCpus(getpid()), all);
  }).join();
}

}  // namespace
}  // namespace gg
