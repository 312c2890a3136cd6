// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>

#include "absl/strings/str_cat.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/output/changed_job.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"

namespace gg {

namespace {

struct CancelOptions {
  std::string name;
  std::string reason = "cancelled with ggctl";
  bool error_unchanged = false;
  std::string output;
};

}  // namespace

Action AddCancel(CLI::App& app) {
  auto options = std::make_shared<CancelOptions>();
  AddJobOption(app, &options->name);
  app.add_option("--reason", options->reason, "Reason to record with the job")
      ->capture_default_str();
  app.add_flag("--error-unchanged", options->error_unchanged,
               "Exit with code 3 if the job has already finished");
  AddOutput(app, &options->output, {{"name", "job/NAME"}, kJsonForm, kYamlForm});
  return [options](Session& session) {
    const std::string name = BareName(options->name);
    JobClient client = session.Client();
    const auto before = client.Get(name);
    if (!before.ok()) return session.FailForJob(&client, name, before.status());
    if (IsFinal(before->state())) {
      session.Hint(absl::StrCat("job/", before->spec().name(),
                                " has already finished: ", StateName(before->state())));
      ShowChanged(session, *before, "", options->output);
      return options->error_unchanged ? ExitCode::kUnchanged : ExitCode::kOk;
    }
    const auto job = client.Cancel(before->id(), options->reason);
    if (!job.ok()) return session.FailForJob(&client, name, job.status());
    ShowChanged(session, *job, "cancelled", options->output);
    return ExitCode::kOk;
  };
}

}  // namespace gg
