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
#include "ggctl/input/job_input.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/output/output.h"
#include "ggctl/output/views/doctor_view.h"
#include "ggctl/self_test/self_test.h"
#include "platform/host.h"

namespace gg {
namespace {

struct DoctorFlags {
  std::vector<std::string> folders;
  std::string wait = "3s", output;
  bool self_test = false;
  std::string report_file, bin_folder, part_timeout = "5m";
};

ExitCode StartSelfTest(Session& session, const DoctorFlags& options) {
  const auto timeout = ParseTimeOption("--part-timeout", options.part_timeout, "5m");
  if (!timeout.ok()) return session.Fail(timeout.status());
  if (*timeout <= absl::ZeroDuration()) {
    return session.Fail(ExitCode::kUsage, "--part-timeout: expected more than 0s");
  }
  if (!session.connection.ok()) return session.Fail(session.connection);
  std::vector<std::string> doctor = {"--wait", options.wait, "--request-timeout",
                                     absl::FormatDuration(session.request_timeout)};
  const auto pass = [&](const char* option, const std::string& value) {
    if (!value.empty()) doctor.insert(doctor.end(), {option, value});
  };
  for (const std::string& folder : options.folders) pass("--folder", folder);
  pass("--config", session.contexts_file);
  if (session.server_named) {
    pass("--server", session.server);
    pass("--tls", session.tls);
  }
  return SelfTest(session, {.bin_folder = options.bin_folder,
                            .report_file = options.report_file,
                            .output = options.output,
                            .part_timeout = *timeout,
                            .doctor_arguments = std::move(doctor)});
}

ExitCode Examine(Session& session, const DoctorFlags& options) {
  absl::Duration wait;
  if (!ParseTimeout(options.wait, &wait) || wait < absl::Milliseconds(100) ||
      wait > absl::Seconds(30)) {
    return session.Fail(ExitCode::kUsage,
                        absl::StrCat("--wait: expected 100ms to 30s, got \"", options.wait, "\""));
  }
  if (options.self_test) return StartSelfTest(session, options);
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
  auto options = std::make_shared<DoctorFlags>();
  app.add_option("--folder", options->folders,
                 "Also check free space in this data, checkpoint or store directory (repeatable)")
      ->allow_extra_args(false)
      ->check(RefuseEmpty);
  app.add_option("--wait", options->wait,
                 "Timeout for each check and for each connection between two workers")
      ->capture_default_str();
  CLI::Option* const self_test = app.add_flag("--self-test", options->self_test,
                                              "Also test this machine's devices and links "
                                              "(kernels, a short training, bandwidth), and write "
                                              "a report to attach to a bug");
  app.add_option("--report", options->report_file,
                 "File for the self-test's report; default: gossipgrad-self-test-TIME.json")
      ->check(RefuseEmpty)
      ->needs(self_test);
  app.add_option("--part-timeout", options->part_timeout, "Timeout for each part of the self-test")
      ->capture_default_str()
      ->needs(self_test);
  AddBinDirOption(app, &options->bin_folder);
  app.get_option("--bin-dir")->needs(self_test);
  AddOutput(app, &options->output, {kJsonForm, kYamlForm});
  return [options](Session& session) { return Examine(session, *options); };
}

}  // namespace gg
