// SPDX-License-Identifier: Apache-2.0
#include "platform/pause_meter.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

namespace gg {
namespace {

TEST(PauseMeter, CountsTheTimeThatTheProcessWasStopped) {
  constexpr absl::Duration kStop = absl::Milliseconds(200);
  const pid_t child = fork();
  ASSERT_GE(child, 0);
  if (child == 0) {
    PauseMeter meter;
    _exit(raise(SIGSTOP) == 0 && meter.Total() >= kStop ? 0 : 1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, WUNTRACED), child);
  Monitor never;
  {
    MutexLock lock(&never.mu);
    RealClock().Await(
        never, [] { return false; }, RealClock().Now() + kStop);
  }
  kill(child, SIGCONT);
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace gg
