// SPDX-License-Identifier: Apache-2.0
//
// Turns the credentials in a script job into secrets, before the job leaves this machine
// (docs/security.md#secrets).
// Thread-safety: it reads the environment, so it must not run beside setenv.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_JOB_CREDENTIALS_H_
#define GOSSIPGRAD_GGCTL_CLIENT_JOB_CREDENTIALS_H_

#include <map>
#include <string>

#include "core/spec/job_spec.h"

namespace gg {

// Moves each variable that holds a credential from `script.env` to `script.secrets`. Where the value
// of such a variable, or of one in this process's environment, is part of the command, the set-up
// command or another variable, a reference to the secret takes its place.
// Returns the values of the secrets that it has added, by name.
std::map<std::string, std::string> TakeCredentials(ScriptSpec& script);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_JOB_CREDENTIALS_H_
