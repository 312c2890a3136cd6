// SPDX-License-Identifier: Apache-2.0
#include "platform/spawn.h"

#include <fcntl.h>
#include <spawn.h>
#include <unistd.h>

#include <csignal>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace gg::platform {

absl::StatusOr<pid_t> Spawn(Command command) {
  std::vector<char*> arguments(command.words.size() + 1);
  for (size_t i = 0; i < command.words.size(); ++i) arguments[i] = command.words[i].data();
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  for (int i = 0; i < std::ssize(command.descriptors); ++i) {
    if (command.descriptors[i] == kDevNull) {
      posix_spawn_file_actions_addopen(&actions, i, "/dev/null", O_RDWR, 0);
    } else {
      posix_spawn_file_actions_adddup2(&actions, command.descriptors[i], i);
    }
  }
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, command.new_session
                                            ? POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID
                                            : POSIX_SPAWN_SETSIGMASK);
  pid_t pid = 0;
  const int error =
      posix_spawnp(&pid, arguments[0], &actions, &attributes, arguments.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  if (error == 0) return pid;
  return absl::NotFoundError(absl::StrCat("cannot start ", command.words[0], ": ",
                                          std::generic_category().message(error)));
}

}  // namespace gg::platform
