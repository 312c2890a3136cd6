// SPDX-License-Identifier: Apache-2.0
//
// From a job file and command line overrides to a checked JobSpec.
//   apiVersion: gossipgrad.dev/v1
//   kind: TrainingJob
//   metadata: {name: my-job, labels: {team: vision}}
//   spec: {...}                       every field and spelling: docs/job-file.md
// A relative path (spec.data.path, spec.model.file and others) counts from the folder of the job file; one
// given by --set from the current folder. A setting that the method does not read is warned of where it was written, its default
// too. The spec records which fields were set (core/spec/choices.h).
// Thread-safety: pure functions; LoadJobFile reads a file.
#ifndef GOSSIPGRAD_GGCTL_JOBFILE_JOB_FILE_H_
#define GOSSIPGRAD_GGCTL_JOBFILE_JOB_FILE_H_

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "core/spec/validate.h"
#include "ggctl/jobfile/environment.h"
#include "ggctl/jobfile/problem.h"
#include "proto/json/spec/api_version.h"

namespace gg {

inline constexpr size_t kMaxJobFileBytes = 256 * 1024;

struct Override {
  std::string assignment;  // "train.epochs=3"
  std::string option;      // as the user wrote it: "--set train.epochs=3", "--workers 4"
};

// What a job's own fields do not tell, by the path of the field that it is about.
struct Findings {
  std::vector<FieldError> errors, warnings;
};

struct JobFileInput {
  std::string name;  // for messages: "job.yaml", "standard input"
  std::string text;
  std::string folder;               // relative paths of the file count from here
  std::string current_folder;       // and those of overrides from here
  std::vector<Override> overrides;  // applied in order after the file
  // Asked about a job that is valid by itself (core/spec/validate.h), and may add what files say; may be null.
  std::function<Findings(JobSpec&)> more_checks = nullptr;
  VariableLookup variables = ProcessVariable;  // for ${NAME} and ~, in the file and in overrides
  // Replaces spec.script.command, before the overrides. Nothing in it is expanded.
  std::vector<std::string> command = {};
  bool has_text = true;       // false: `command` and the overrides are the whole job
  std::string keeps_in = {};  // the directory for ApplyKeepingDefaults; "" = it is not called
};

struct JobFile {
  JobSpec spec;                 // meaningful when there are no errors
  std::vector<Problem> errors;  // by place in the file, then those of overrides
  std::vector<Problem> warnings;
  std::string text;  // what positions count in
  bool ok() const { return errors.empty(); }
};

JobFile ParseJobFile(const JobFileInput& input);

// Reads `path` ("-": standard input) whole. kNotFound, kPermissionDenied, kInvalidArgument (a
// folder), kUnavailable (reading failed).
absl::StatusOr<JobFileInput> ReadJobFile(const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_JOBFILE_JOB_FILE_H_
