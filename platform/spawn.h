// SPDX-License-Identifier: Apache-2.0
//
// Starts a program without supervising it: the caller reaps the child, which may outlive this process.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_PLATFORM_SPAWN_H_
#define GOSSIPGRAD_PLATFORM_SPAWN_H_

#include <sys/types.h>

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace gg::platform {

inline constexpr int kDevNull = -1;

struct Command {
  std::vector<std::string>
      words;  // The first is the program: a path, or a name to look up in PATH.
  // The child's descriptor i becomes descriptors[i], which is kDevNull or at least i. It inherits the others.
  std::vector<int> descriptors = {};
  bool new_session = false;  // detaches it from this terminal and its Ctrl-C
};

// Returns the ID of the child, which starts with no signal blocked. kNotFound: it cannot be started.
absl::StatusOr<pid_t> Spawn(Command command);

}  // namespace gg::platform

#endif  // GOSSIPGRAD_PLATFORM_SPAWN_H_
