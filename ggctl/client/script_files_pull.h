// SPDX-License-Identifier: Apache-2.0
//
// Downloads the files that a job's script has saved. It overwrites nothing.
// Thread-safety: as that of the session. Errors: those of files/client.h.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_SCRIPT_FILES_PULL_H_
#define GOSSIPGRAD_GGCTL_CLIENT_SCRIPT_FILES_PULL_H_

#include <filesystem>
#include <vector>

#include "core/spec/job_spec.h"
#include "files/client.h"
#include "ggctl/client/session.h"

namespace gg {

// Puts them into a new directory JOB-files of `parent`, if `stored` has any. With `has_output`,
// `parent` is the job's output directory as pulled, and gets those of its own files that it lacks.
absl::Status PullScriptFiles(Session& session, FileClient& client, const JobSpec& spec,
                             const std::vector<Artifact>& stored,
                             const std::filesystem::path& parent, bool has_output);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_SCRIPT_FILES_PULL_H_
