// SPDX-License-Identifier: Apache-2.0
//
// Runs spec.script.setup once on each machine for a job.
// Thread-safety: for the job thread. Workers of one machine agree through the job's directory.
#ifndef GOSSIPGRAD_WORKER_DAEMON_SCRIPT_SETUP_H_
#define GOSSIPGRAD_WORKER_DAEMON_SCRIPT_SETUP_H_

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "worker/script/process/process.h"

namespace gg {

// `launch` is the script's. Without a `job_directory`, the command runs at every start. The job's
// start timeout ends it through `may_continue`. kFailedPrecondition: the command has failed.
absl::Status RunSetup(ScriptLaunch launch, const std::string& job_directory,
                      const std::function<absl::Status()>& may_continue);

// Names the file that is written when the set-up has ended on this machine.
std::string SetupMarkIn(const std::string& job_directory);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_SCRIPT_SETUP_H_
