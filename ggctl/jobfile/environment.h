// SPDX-License-Identifier: Apache-2.0
//
// Environment variables and `~` in values. The rules for `$` are those of Docker Compose, except
// that a variable without a value is an error. Errors are kInvalidArgument, with a message that
// completes "spec.x: ". Thread-safety: pure functions; ProcessVariable must not run beside setenv.
#ifndef GOSSIPGRAD_GGCTL_JOBFILE_ENVIRONMENT_H_
#define GOSSIPGRAD_GGCTL_JOBFILE_ENVIRONMENT_H_

#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

// The value of a variable; "" if it is not set.
using VariableLookup = std::function<std::string(const std::string& name)>;
std::string ProcessVariable(const std::string& name);

// Replaces $NAME, ${NAME} and ${NAME:-default}; $$ is one '$'. A default may have variables of its
// own, but the value of a variable is not expanded again.
absl::StatusOr<std::string> ExpandVariables(absl::string_view text, const VariableLookup& lookup);

// Returns whether the field at `path` keeps its variables, because a worker's shell expands them.
inline bool IsForWorkersShell(absl::string_view path) {
  return path == "spec.script.setup" || path == "script.setup";
}

// The text that expands to `text`.
std::string EscapeVariables(absl::string_view text);

// Replaces the `~` of "~" and "~/..." with $HOME. "~user" is an error.
absl::StatusOr<std::string> ExpandHome(const std::string& path, const VariableLookup& lookup);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_JOBFILE_ENVIRONMENT_H_
