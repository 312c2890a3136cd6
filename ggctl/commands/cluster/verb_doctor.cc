// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "ggctl/cluster/temp_folder.h"
#include "ggctl/commands/verb.h"
#include "ggctl/doctor/machine.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/doctor_view.h"
#include "platform/host.h"

namespace gg {
namespace {

struct Options {
  std::vector<std::string> folders;
  std::string wait = "3s", output;
};

ExitCode Examine(Session& session, const Options& options) {
  absl::Duration wait;
  if (!ParseTimeout(options.wait, &wait) || wait < absl::Milliseconds(100) ||
      wait > absl::Seconds(30)) {
    return session.Fail(ExitCode::kUsage,
                        absl::StrCat("--wait: expected 100ms to 30s, got \"", options.wait, "\""));
  }
  const absl::StatusOr<std::string> temporary = TempFolder::Parent();
  if (!temporary.ok()) return session.Fail(temporary.status());
  std::vector<std::string> folders = {*temporary};
  folders.insert(folders.end(), options.folders.begin(), options.folders.end());
  const std::string coordinator =
      session.server_named ? ParseHostPort(session.server)->host : std::string();

  const absl::Time deadline = RealClock().Now() + wait;
  const SideBySide machine(MachineChecks(coordinator, folders));
  DoctorReport report{.host = HostName(), .machine = {}, .facts = std::nullopt, .cluster = {}};
  if (session.server_named) {
    report.facts = AskCluster(session, GG_VERSION, wait, UniqueBits());
    report.cluster = CheckCluster(*report.facts);
  }
  report.machine = machine.Wait(deadline);
  if (IsDocument(options.output)) {
    WriteDocument(session, DoctorToJson(report), options.output);
  } else {
    session.Print(
        DoctorToText(report, session.out_terminal.is_terminal ? session.out_terminal.Width() : 0));
  }
  if (!session.server_named) session.Hint("add --server HOST:PORT to check the cluster too");
  return ExitCodeOf(report);
}

}  // namespace

Action AddDoctor(CLI::App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("--folder", options->folders,
                 "Also check free space in this data, checkpoint or store directory (repeatable)")
      ->allow_extra_args(false)
      ->check(RefuseEmpty);
  app.add_option("--wait", options->wait,
                 "Timeout for each check and for each connection between two workers")
      ->capture_default_str();
  AddOutput(app, &options->output, {kJsonForm, kYamlForm});
  return [options](Session& session) { return Examine(session, *options); };
}

}  // namespace gg
