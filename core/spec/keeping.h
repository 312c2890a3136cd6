// SPDX-License-Identifier: Apache-2.0
//
// Where a job keeps its model and its checkpoints if its user names no place (docs/checkpoints.md).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SPEC_KEEPING_H_
#define GOSSIPGRAD_CORE_SPEC_KEEPING_H_

#include <string>

#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "core/spec/script_rules.h"

namespace gg {

// A relative path below this lies in the directory that each worker has for the job.
inline constexpr char kWorkersOwnDirectory[] = ".gossipgrad";

// As spec.model.output, it stands for all that a DDP program writes in its uploaded directory.
inline constexpr char kWrittenFilesOutput[] = ".gossipgrad/files";

// Returns whether the path is such a one, of this job or of the job that it restarts.
bool IsWorkersOwnPath(absl::string_view path);

// Gives the job an output and checkpoints in `directory`, except where it has chosen those fields.
// What goes to kWorkersOwnDirectory is uploaded. A DDP program saves for itself, and what it
// writes in an uploaded directory serves as both.
void ApplyKeepingDefaults(const std::string& directory, JobSpec* spec);

// Takes back what that has put into kWorkersOwnDirectory, for a coordinator that keeps no files.
void DropUploadedDefaults(JobSpec* spec);

// Returns whether the job takes checkpoints at certain steps, and not only by the clock.
inline bool HasScheduledCheckpoints(const CheckpointSpec& spec) {
  return spec.every_epochs > 0 || spec.every_steps > 0;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SPEC_KEEPING_H_
