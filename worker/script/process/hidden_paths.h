// SPDX-License-Identifier: Apache-2.0
//
// Keeps a script from reading some files and directories, although it runs as their owner
// (docs/security.md#keep-the-keys-from-scripts).
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HIDDEN_PATHS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HIDDEN_PATHS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace gg {

enum class HidingMethod {
  kNone,
  // Empty mounts cover the paths, in a mount namespace. It needs CAP_SYS_ADMIN. Landlock, if the
  // kernel has it, keeps the script from removing them.
  kMounts,
  // The same inside a user namespace, in which the script has no right to remove them.
  kUserMounts,
  // Landlock allows all other files. It can allow only what exists, so a file that appears later in
  // a directory above a hidden path cannot be read.
  kLandlock,
};

struct HiddenPaths {
  HidingMethod method = HidingMethod::kNone;
  std::vector<std::string> paths = {};  // absolute; those that do not exist are skipped
};

// Returns the first method that works here, and that leaves a script able to read all that it
// writes. It tries each in a child process.
// kFailedPrecondition: there is none; the message says why.
absl::StatusOr<HiddenPaths> FindHidingMethod(std::vector<std::string> paths);

// Hides the paths from one new process. Make it just before the fork, since it lists directories.
class PathHider {
 public:
  explicit PathHider(const HiddenPaths& hidden);

  // Call between fork and exec. It holds for the caller and all its descendants. Returns false, with
  // errno set, if the paths may still be readable.
  bool Apply() const;

 private:
  bool EnterUserNamespace() const;
  bool Cover() const;

  HidingMethod method_;
  std::vector<std::string> directories_;  // hidden ones, without symbolic links
  std::vector<std::string> files_;        // likewise
  std::vector<std::string> readable_;     // for Landlock
  std::string user_map_;
  std::string group_map_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_PROCESS_HIDDEN_PATHS_H_
