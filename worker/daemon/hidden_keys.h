// SPDX-License-Identifier: Apache-2.0
//
// Decides which of the worker's files its scripts cannot read
// (docs/security.md#keep-the-keys-from-scripts).
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DAEMON_HIDDEN_KEYS_H_
#define GOSSIPGRAD_WORKER_DAEMON_HIDDEN_KEYS_H_

#include "telemetry/logging.h"
#include "worker/daemon/flags.h"
#include "worker/script/process/hidden_paths.h"

namespace gg {

// Returns what to hide, and how. Where the system offers no way, it logs why and hides nothing.
// Call it after the join token is traded. It forks, and waits for its children.
HiddenPaths KeysToHide(const WorkerFlags& flags, Logger& log);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_HIDDEN_KEYS_H_
