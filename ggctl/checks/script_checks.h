// SPDX-License-Identifier: Apache-2.0
//
// Whether a job's script can be started on this machine, with this process's environment.
// Thread-safety: pure functions but for the files and the environment.
#ifndef GOSSIPGRAD_GGCTL_CHECKS_SCRIPT_CHECKS_H_
#define GOSSIPGRAD_GGCTL_CHECKS_SCRIPT_CHECKS_H_

#include "core/spec/job_spec.h"
#include "ggctl/jobfile/job_file.h"

namespace gg {

// Adds an error if the directory or the program is missing. `script` has a command.
void CheckScriptHere(const ScriptSpec& script, Findings& found);

// Adds an error if a DDP job may have several workers, but its launcher's options keep it on one
// machine. This holds on any machine. The Python package finds the other cases at run time.
void CheckLauncher(const JobSpec& spec, Findings& found);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CHECKS_SCRIPT_CHECKS_H_
