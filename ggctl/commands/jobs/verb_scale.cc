// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "ggctl/commands/job_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/output/changed_job.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/ddp_job.h"

namespace gg {

namespace {

struct ScaleOptions {
  std::string name;
  std::optional<int64_t> workers, min, max;
  std::string output;
};

}  // namespace

Action AddScale(CLI::App& app) {
  auto options = std::make_shared<ScaleOptions>();
  AddJobOption(app, &options->name);
  auto* min = app.add_option("--min", options->min,
                             "Minimum number of workers; the job waits until they are available");
  auto* max =
      app.add_option("--max", options->max,
                     "Maximum number of workers; the job takes idle workers up to this number");
  app.add_option("--workers", options->workers,
                 "Exact number of workers; sets both --min and --max")
      ->excludes(min)
      ->excludes(max);
  AddOutput(app, &options->output, {{"name", "job/NAME"}, kJsonForm, kYamlForm});
  return [options](Session& session) {
    if (!options->workers && !options->min && !options->max) {
      return session.Fail(ExitCode::kUsage,
                          "give the number of workers: --workers N, or --min N and --max N");
    }
    const std::string name = BareName(options->name);
    JobClient client = session.Client();
    const auto job = client.Scale(name, options->workers ? options->workers : options->min,
                                  options->workers ? options->workers : options->max);
    if (!job.ok()) return session.FailForJob(&client, name, job.status());
    const auto& workers = job->spec().workers();
    ShowChanged(session, *job,
                absl::StrCat("may have ", workers.min(), " to ", workers.max(), " workers"),
                options->output);
    if (options->output.empty() && RunsDdp(*job) &&
        job->state() == gossipgrad::v1::JOB_STATE_RUNNING)
      session.Hint(
          absl::StrCat("To change its size, the program restarts ", WhenDdpStops(*job), "."));
    return ExitCode::kOk;
  };
}

}  // namespace gg
