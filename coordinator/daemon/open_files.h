// SPDX-License-Identifier: Apache-2.0
//
// Opens the coordinator's file store at its start, and checks its bucket.
// Thread-safety: for the main thread.
#ifndef GOSSIPGRAD_COORDINATOR_DAEMON_OPEN_FILES_H_
#define GOSSIPGRAD_COORDINATOR_DAEMON_OPEN_FILES_H_

#include <memory>

#include "coordinator/daemon/flags.h"
#include "files/store.h"
#include "telemetry/logging.h"

namespace gg {

// Returns null if no files are kept. Jobs can run without, so only a bucket that cannot be used is an
// error. `restored` is the time of the last restore.
absl::StatusOr<std::shared_ptr<FileStore>> OpenFiles(const Flags& flags, absl::Time restored,
                                                     Logger& log);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_DAEMON_OPEN_FILES_H_
