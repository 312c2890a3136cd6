// SPDX-License-Identifier: Apache-2.0
//
// What gg-coordinator --state-dir keeps beside the store: a CA, and a way for the first user to log
// in.
// Thread-safety: one process for each directory. Errors: name the path.
#ifndef GOSSIPGRAD_COORDINATOR_DAEMON_STATE_DIRECTORY_H_
#define GOSSIPGRAD_COORDINATOR_DAEMON_STATE_DIRECTORY_H_

#include <string>
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace gg {

// How long the token in the login file is valid. The coordinator replaces it well before that.
inline constexpr absl::Duration kLoginTokenLife = absl::Hours(1);

// Creates what is missing. Returns the directory of the CA.
absl::StatusOr<std::string> PrepareStateDirectory(const std::string& directory);

// Writes the command that makes its user an admin to DIRECTORY/login.
absl::Status WriteLoginCommand(const std::string& directory, const std::string& address);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_DAEMON_STATE_DIRECTORY_H_
