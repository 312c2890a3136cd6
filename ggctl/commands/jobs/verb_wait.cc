// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "ggctl/client/follow.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/job_condition.h"

namespace gg {
namespace {

struct WaitOptions {
  std::string job, condition = "complete", timeout = "0", output;
};

ExitCode Wait(Session& session, const WaitOptions& options) {
  const absl::StatusOr<JobCondition> condition = ParseJobCondition(options.condition);
  if (!condition.ok())
    return session.Fail(ExitCode::kUsage, absl::StrCat("--for: ", condition.status().message()));
  const absl::StatusOr<absl::Duration> timeout = ParseFollowTimeout(options.timeout);
  if (!timeout.ok()) return session.Fail(timeout.status());
  FollowOptions follow;
  follow.progress = false;
  follow.timeout = *timeout;
  // "is not complete yet", "is not at loss<0.1 yet".
  const bool is_number = options.condition.find_first_of("<>") != std::string::npos;
  follow.awaited = absl::StrCat(is_number ? "at " : "", options.condition);
  follow.until = *condition;
  Signals signals;
  JobClient client = session.Client();
  gossipgrad::v1::Job job;
  const std::string name = BareName(options.job);
  ExitCode code = FollowJob(session, &signals, &client, name, follow, &job);
  const bool met = !job.id().empty() && (*condition)(job);
  if (met) {
    code = ExitCode::kOk;
  } else if (IsFinal(job.state())) {
    // A job that went well but not so far is no failure of the job.
    code = session.Fail(code == ExitCode::kOk ? ExitCode::kConflict : code,
                        absl::StrCat("job/", job.spec().name(), " has finished (",
                                     StateName(job.state()), job.reason().empty() ? "" : ": ",
                                     job.reason(), ") without reaching ", options.condition));
  }
  if (IsDocument(options.output)) {
    if (!job.id().empty()) WriteDocument(session, JobToJson(job), options.output);
  } else if (met) {
    session.PrintLine(absl::StrCat(
        "job/", job.spec().name(),
        options.output == "name" ? "" : absl::StrCat(" has reached ", options.condition)));
  }
  return code;
}

}  // namespace

Action AddWait(CLI::App& app) {
  auto options = std::make_shared<WaitOptions>();
  AddJobOption(app, &options->job);
  app.add_option("--for", options->condition,
                 "complete, over (any outcome), a state such as running, or a comparison: "
                 "'loss<0.1', 'accuracy>=0.9', 'epoch>=3', 'step>1000' (quote it for the shell)")
      ->capture_default_str();
  AddTimeout(app, &options->timeout);
  AddOutput(app, &options->output, {{"name", "job/NAME"}, kJsonForm, kYamlForm});
  return [options](Session& session) { return Wait(session, *options); };
}

}  // namespace gg
