// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "ggctl/client/local_run.h"
#include "ggctl/client/run_directory.h"
#include "ggctl/client/worker_places.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/job_input.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/output.h"

namespace gg {

Action AddLocalRun(CLI::App& app) {
  struct Options {
    JobInput input;
    std::optional<int64_t> workers;
    std::vector<std::string> topology;
    LocalRunOptions run;
    bool keeps_nothing = false;
  };
  auto options = std::make_shared<Options>();
  AddJobInput(app, &options->input);
  AddWorkersOption(app, &options->workers);
  AddProcessesOption(app, &options->input.sets);
  AddSecretOption(app, &options->input.sets);
  AddNoKeepOption(app, &options->keeps_nothing);
  AddPlacesOption(app, &options->topology);
  AddOutput(app, &options->run.output, {{"json", "the outcome as one JSON object"}, kYamlForm});
  AddScriptOutputOption(app, &options->run.script_output);
  AddBinDirOption(app, &options->run.bin_folder);
  app.add_option("--log-dir", options->run.log_folder,
                 "Keep the logs of all processes in this directory")
      ->check(RefuseEmpty);
  app.add_option("--report", options->run.report,
                 "Write an HTML report with the curves and the confusion matrix to this file")
      ->check(RefuseEmpty);
  app.add_flag("--keep-logs", options->run.keep_logs,
               "Keep the temporary directory with the logs and the store, and print its path");
  return [options](Session& session) {
    ExitCode code = ExitCode::kOk;
    std::vector<Override> overrides;
    if (!AddWorkers(session, options->input, options->workers, &overrides, &code)) return code;
    std::optional<LocalRunDirectory> directory;
    if (!options->keeps_nothing) {
      options->input.keeps_in = directory.emplace().path();
      if (options->input.keeps_in.empty()) {
        return session.Fail(ExitCode::kUsage,
                            "neither this directory nor your home directory is writable, so the "
                            "run cannot keep its model: change the directory, or add --no-keep");
      }
    }
    const JobPlace place = {.here = true, .topology = options->topology};
    std::optional<JobSpec> spec = LoadJob(session, options->input, overrides, place, &code);
    if (!spec.has_value()) return code;
    // All workers are here; fewer would only leave processes idle.
    spec->workers.min = spec->workers.max;
    LocalRunOptions run = options->run;
    run.script_to_err = IsDocument(run.output);
    absl::StatusOr<WorkerPlaces> places = ParseWorkerPlaces(options->topology, spec->workers.max);
    if (!places.ok()) return session.Fail(ExitCode::kUsage, std::string(places.status().message()));
    run.topology = *std::move(places);
    WarnOfUnreadPlaces(session, run.topology, {*spec});
    return LocalRun(session, *spec, run);
  };
}

}  // namespace gg
