// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <vector>

#include "core/status.h"
#include "ggctl/client/submission.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/option_checks.h"

namespace gg {

Action AddSubmit(CLI::App& app) {
  struct Options {
    JobInput input;
    std::optional<int64_t> workers;
    SubmissionOptions submission;
    std::string upload;
  };
  auto options = std::make_shared<Options>();
  AddJobInput(app, &options->input);
  AddWorkersOption(app, &options->workers);
  AddProcessesOption(app, &options->input.sets);
  app.add_option("--upload", options->upload,
                 "Directory to send to the workers, without what .gitignore or .ggignore name. The "
                 "script runs in it, and `ggctl model pull` brings the model back")
      ->check(RefuseEmpty);
  app.add_flag_callback(
      "--upload-checkpoints",
      [options] { options->input.sets.emplace_back("checkpoint.upload=true"); },
      "Keep checkpoints at the coordinator too; sets checkpoint.upload");
  AddSubmissionOptions(app, &options->submission);
  return [options](Session& session) {
    ExitCode code = ExitCode::kOk;
    std::vector<Override> overrides = options->submission.Overrides();
    if (!AddWorkers(session, options->input, options->workers, &overrides, &code)) return code;
    std::optional<PackedDirectory> packed;
    if (!options->upload.empty()) {
      const std::string option = "--upload " + options->upload;
      absl::StatusOr<PackedDirectory> made = PackDirectory(options->upload);
      if (!made.ok()) return session.Fail(Annotate(made.status(), option));
      packed = *std::move(made);
      overrides.push_back({"script.archive=" + packed->sha256, option});
    }
    const std::optional<JobSpec> spec =
        LoadJob(session, options->input, overrides, {.uploaded = packed.has_value()}, &code);
    return spec.has_value()
               ? Submission(session, options->submission).Submit(*spec, "submitted", packed)
               : code;
  };
}

}  // namespace gg
