// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <filesystem>
#include <memory>
#include <optional>
#include <vector>

#include "core/spec/keeping.h"
#include "core/status.h"
#include "ggctl/client/submission.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/option_checks.h"
#include "platform/file.h"

namespace gg {
namespace {

Action AddSubmitOrApply(CLI::App& app, bool applies) {
  struct Options {
    JobInput input;
    std::optional<int64_t> workers;
    SubmissionOptions submission;
    std::string key;
    bool keeps_nothing = false;
    std::string keeps_in;
  };
  auto options = std::make_shared<Options>();
  AddJobInput(app, &options->input);
  AddWorkersOption(app, &options->workers);
  AddProcessesOption(app, &options->input.sets);
  AddSecretOption(app, &options->input.sets);
  AddNoKeepOption(app, &options->keeps_nothing);
  app.add_option("--keep-in", options->keeps_in,
                 "Directory of this machine or a shared disk for the model and the checkpoints, in "
                 "place of "
                 "the coordinator")
      ->check(RefuseEmpty);

  app.add_flag_callback(
      "--upload-checkpoints",
      [options] { options->input.sets.emplace_back("checkpoint.upload=true"); },
      "Copy the checkpoints of a checkpoint.folder to the coordinator; sets checkpoint.upload");
  AddSubmissionOptions(app, &options->submission);
  if (applies) {
    app.add_option("--key", options->key,
                   "What identifies the job in place of its settings, such as a pipeline's run ID. "
                   "A new key makes a new job")
        ->check(RefuseEmpty);
  }
  return [options, applies](Session& session) {
    ExitCode code = ExitCode::kOk;
    std::vector<Override> overrides = options->submission.Overrides();
    if (!AddWorkers(session, options->input, options->workers, &overrides, &code)) return code;
    const auto packed = options->submission.Pack(&overrides);
    if (!packed.ok()) return session.Fail(packed.status());
    if (std::error_code none; !options->keeps_nothing) {
      options->input.keeps_in = options->keeps_in.empty()
                                    ? kWorkersOwnDirectory
                                    : std::filesystem::absolute(options->keeps_in, none);
    }
    const std::optional<JobSpec> spec =
        LoadJob(session, options->input, overrides, {.uploaded = packed->has_value()}, &code);
    if (!spec.has_value()) return code;
    if (!options->keeps_in.empty() && options->submission.dry_run.empty() &&
        !options->keeps_nothing) {
      const absl::Status made = platform::MakeFolder(options->input.keeps_in);
      if (!made.ok()) return session.Fail(Annotate(made, "--keep-in"));
    }
    Submission submission(session, options->submission);
    return applies ? submission.Apply(*spec, options->key, *packed)
                   : submission.Submit(*spec, "submitted", *packed);
  };
}

}  // namespace

Action AddSubmit(CLI::App& app) {
  return AddSubmitOrApply(app, /*applies=*/false);
}

Action AddApply(CLI::App& app) {
  return AddSubmitOrApply(app, /*applies=*/true);
}

}  // namespace gg
