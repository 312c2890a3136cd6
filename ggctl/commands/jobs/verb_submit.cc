// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <vector>

#include "ggctl/client/submission.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_input.h"

namespace gg {

Action AddSubmit(CLI::App& app) {
  struct Options {
    JobInput input;
    std::optional<int64_t> workers;
    SubmissionOptions submission;
  };
  auto options = std::make_shared<Options>();
  AddJobInput(app, &options->input);
  AddWorkersOption(app, &options->workers);
  AddProcessesOption(app, &options->input.sets);
  AddSecretOption(app, &options->input.sets);

  app.add_flag_callback(
      "--upload-checkpoints",
      [options] { options->input.sets.emplace_back("checkpoint.upload=true"); },
      "Keep checkpoints at the coordinator too; sets checkpoint.upload");
  AddSubmissionOptions(app, &options->submission);
  return [options](Session& session) {
    ExitCode code = ExitCode::kOk;
    std::vector<Override> overrides = options->submission.Overrides();
    if (!AddWorkers(session, options->input, options->workers, &overrides, &code)) return code;
    const auto packed = options->submission.Pack(&overrides);
    if (!packed.ok()) return session.Fail(packed.status());
    const std::optional<JobSpec> spec =
        LoadJob(session, options->input, overrides, {.uploaded = packed->has_value()}, &code);
    return spec.has_value()
               ? Submission(session, options->submission).Submit(*spec, "submitted", *packed)
               : code;
  };
}

}  // namespace gg
