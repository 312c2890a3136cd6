// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>

#include "absl/strings/str_cat.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/job_json.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/ddp_job.h"

namespace gg {

namespace {

struct DrainOptions {
  std::string worker;
  bool undo = false;
  std::string reason;
  std::string output;
};

}  // namespace

Action AddDrain(CLI::App& app) {
  auto options = std::make_shared<DrainOptions>();
  app.add_option("worker", options->worker, "Worker name")->required()->check(RefuseNoName);
  auto* reason = app.add_option("--reason", options->reason,
                                "Reason to record with the job that the worker leaves");
  app.add_flag("--undo", options->undo, "Let the worker take jobs again")->excludes(reason);
  AddOutput(app, &options->output, {{"name", "worker/NAME"}, kJsonForm, kYamlForm});
  return [options](Session& session) {
    JobClient client = session.Client();
    const auto worker =
        client.Drain(BareName(options->worker, "worker"), options->undo, options->reason);
    if (!worker.ok()) return session.Fail(worker.status());
    const std::string shown = absl::StrCat("worker/", worker->worker_id());
    if (IsDocument(options->output)) {
      WriteDocument(session, WorkerToJson(*worker), options->output);
    } else if (options->output == "name") {
      session.PrintLine(shown);
    } else if (options->undo) {
      session.PrintLine(absl::StrCat(shown, " can take jobs again"));
    } else {
      session.PrintLine(absl::StrCat(shown, " drained"));
      if (!worker->job().empty()) {
        const auto job = client.GetBrief(worker->job());
        const std::string when = job.ok() && RunsDdp(*job)
                                     ? "when the program stops: " + WhenDdpStops(*job)
                                     : "as soon as the job can continue without it";
        session.Hint(
            absl::StrCat("It leaves job/", worker->job(), " ", when, "; see `ggctl get workers`."));
      }
    }
    return ExitCode::kOk;
  };
}

}  // namespace gg
