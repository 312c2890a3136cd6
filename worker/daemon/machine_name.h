// SPDX-License-Identifier: Apache-2.0
//
// The lasting name of a worker that joins with a token and has no --worker-id. It is kept beside the
// machine's certificate, so a drain and a revocation outlast a reboot.
// Thread-safety: thread-safe, also between processes.
#ifndef GOSSIPGRAD_WORKER_DAEMON_MACHINE_NAME_H_
#define GOSSIPGRAD_WORKER_DAEMON_MACHINE_NAME_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "platform/file_lock.h"
#include "security/join_token.h"

namespace gg {

struct MachineName {
  std::string holder;               // For JoinCluster. All workers of the machine share it.
  std::string worker_id;            // Further workers of the machine end in -2, -3 and so on.
  std::unique_ptr<FileLock> claim;  // On the id. Keep it while the worker runs.
};

// Errors: the state directory cannot be written.
absl::StatusOr<MachineName> ClaimMachineName(const JoinToken& token);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_MACHINE_NAME_H_
