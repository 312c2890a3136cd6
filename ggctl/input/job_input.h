// SPDX-License-Identifier: Apache-2.0
//
// The options of the verbs that take a job file, and reading it with all problems shown.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_INPUT_JOB_INPUT_H_
#define GOSSIPGRAD_GGCTL_INPUT_JOB_INPUT_H_

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "core/spec/job_spec.h"
#include "ggctl/checks/job_checks.h"
#include "ggctl/client/session.h"
#include "ggctl/exit_code.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/jobfile/problem.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the library's name
class App;
}

namespace gg {

struct JobInput {
  std::string file;
  std::vector<std::string> sets;
  std::string keeps_in = {};  // as in JobFileInput
};

// --set, which may be given several times, and --deterministic, which is short for one.
void AddSets(CLI::App& app, std::vector<std::string>* sets);
// -f/--filename and --set. The file may be absent if the session has a command.
void AddJobInput(CLI::App& app, JobInput* input);

// The text of the job with the session's command, the overrides of --set and the checks of CheckOnThisMachine, or nothing
// when it cannot be read: then that was shown, and `*code` says what to end with.
std::optional<JobFileInput> ReadJob(Session& session, const JobInput& input, const JobPlace& place,
                                    ExitCode* code, std::vector<Problem>* problems = nullptr);

// Shows the problems of the job file `name` that was read, errors first. Then as LoadJob.
std::optional<JobSpec> CheckJob(Session& session, const std::string& name, JobFile file,
                                ExitCode* code, std::vector<Problem>* problems = nullptr);

// The job, or nothing when it has errors; those and all warnings were shown, and `*code` (kUsage,
// kDenied) says what to end with. `more` are overrides of other options and come last. `problems`
// (may be null) receives all that was found, errors first.
std::optional<JobSpec> LoadJob(Session& session, const JobInput& input,
                               const std::vector<Override>& more, const JobPlace& place,
                               ExitCode* code, std::vector<Problem>* problems = nullptr);

// Options of the verbs that run a cluster of their own.
void AddWorkersOption(CLI::App& app, std::optional<int64_t>* workers);
void AddSecretOption(CLI::App& app, std::vector<std::string>* sets);
void AddProcessesOption(CLI::App& app, std::vector<std::string>* sets);
void AddNoKeepOption(CLI::App& app, bool* keeps_nothing);
void AddBinDirOption(CLI::App& app, std::string* folder);

// The first --set of one of these fields ("workers.min"), as it was written; "" when there is none.
std::string SetOf(const JobInput& input, std::initializer_list<absl::string_view> paths);

// Adds what --workers sets, if it was given, to `*overrides`. False, with the mistake shown, when
// --set names the same.
bool AddWorkers(Session& session, const JobInput& input, std::optional<int64_t> workers,
                std::vector<Override>* overrides, ExitCode* code);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_INPUT_JOB_INPUT_H_
