// SPDX-License-Identifier: Apache-2.0
#include "platform/spawn.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

#include "core/descriptor.h"
#include "tests/support/test_files.h"

namespace gg::platform {
namespace {

TEST(Spawn, TheChildGetsItsDescriptorsAndNoBlockedSignal) {
  const TestFolder folder;
  const Descriptor output(open(folder.In("out").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  sigset_t blocked;
  sigset_t before;
  sigfillset(&blocked);
  pthread_sigmask(SIG_BLOCK, &blocked, &before);
  const absl::StatusOr<pid_t> pid = Spawn({.words = {"cat", "-", "/proc/self/status"},
                                           .descriptors = {kDevNull, output.get()},
                                           .new_session = true});
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  ASSERT_TRUE(pid.ok()) << pid.status();
  EXPECT_EQ(getsid(*pid), *pid);
  int status = -1;
  ASSERT_EQ(waitpid(*pid, &status, 0), *pid);
  EXPECT_EQ(status, 0);
  EXPECT_THAT(ContentsOf(folder.In("out")), testing::HasSubstr("SigBlk:\t0000000000000000\n"));
}

TEST(Spawn, AMissingProgramIsNamed) {
  EXPECT_EQ(Spawn({.words = {"gg-no-such-program"}}).status(),
            absl::NotFoundError("cannot start gg-no-such-program: No such file or directory"));
}

}  // namespace
}  // namespace gg::platform
