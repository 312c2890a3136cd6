// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <optional>

#include "ggctl/client/submission.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_input.h"

namespace gg {

Action AddSubmit(CLI::App& app) {
  struct Options {
    JobInput input;
    SubmissionOptions submission;
  };
  auto options = std::make_shared<Options>();
  AddJobInput(app, &options->input);
  AddSubmissionOptions(app, &options->submission);
  return [options](Session& session) {
    ExitCode code = ExitCode::kOk;
    const std::optional<JobSpec> spec =
        LoadJob(session, options->input, options->submission.Overrides(), JobPlace(), &code);
    return spec.has_value() ? Submission(session, options->submission).Submit(*spec, "submitted")
                            : code;
  };
}

}  // namespace gg
