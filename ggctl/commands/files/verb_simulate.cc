// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "ggctl/commands/seed_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/advice.h"
#include "ggctl/output/output.h"
#include "ggctl/output/pager.h"
#include "ggctl/output/views/simulation_view.h"
#include "ggctl/simulator/cluster_file.h"

namespace gg {
namespace {

struct SimulateOptions {
  std::string file;
  std::vector<std::string> sets;
  std::vector<int> workers;
  std::vector<std::string> algorithms;
  uint64_t seed = 1;
  std::string output;
};

// The library would read "1,024" as 1 and the octal number 24.
std::string RefuseLeadingZero(const std::string& count) {
  if (count == "0" || !absl::StartsWith(absl::StripAsciiWhitespace(count), "0")) return "";
  return absl::StrCat("\"", count,
                      "\" begins with 0; commas separate numbers of workers, so write ",
                      "1024, not 1,024");
}

ExitCode RunSimulate(Session& session, const SimulateOptions& options) {
  const std::vector<std::string> known = simulator::SimulatedAlgorithms();
  for (const std::string& name : options.algorithms) {
    if (std::ranges::count(known, name) > 0) continue;
    return session.Fail(ExitCode::kUsage, absl::StrCat("--algorithms: no algorithm \"", name,
                                                       "\"; ", AdviceFor(name, known)));
  }
  absl::StatusOr<JobFileInput> input = ReadJobFile(options.file);
  if (!input.ok()) {
    return session.Fail(
        absl::IsPermissionDenied(input.status()) ? ExitCode::kDenied : ExitCode::kUsage,
        absl::StrReplaceAll(input.status().message(), {{"a job file", "a cluster file"}}));
  }
  for (const std::string& set : options.sets) input->overrides.push_back({set, "--set " + set});
  const simulator::ClusterFile file = simulator::ParseClusterFile(*input);
  if (const size_t count = file.errors.size(); count > 0) {
    for (size_t i = 0; i < std::min(count, kMostProblemsShown); ++i) {
      *session.err << FormatProblem(file.errors[i], file.text, session.err_terminal.color);
    }
    session.HintMore(count);
    return session.Fail(ExitCode::kUsage, absl::StrCat(input->name, ": ", count,
                                                       count == 1 ? " problem" : " problems"));
  }
  const simulator::Simulation simulation =
      simulator::Simulate(file.cluster, options.algorithms, options.workers, options.seed);
  if (simulation.results.empty()) {
    const simulator::Skipped& first = simulation.skipped.front();
    return session.Fail(ExitCode::kUsage, absl::StrCat("cannot simulate ", first.algorithm, " on ",
                                                       first.workers, " workers: ", first.reason));
  }
  if (IsDocument(options.output)) {
    WriteDocument(session, SimulationToJson(file.cluster, simulation), options.output);
  } else if (options.output == "html") {
    *session.out << SimulationToHtml(file.cluster, simulation) << std::flush;
  } else {
    PrintPaged(session, SimulationToText(file.cluster, simulation));
  }
  return ExitCode::kOk;
}

}  // namespace

Action AddSimulate(CLI::App& app) {
  auto options = std::make_shared<SimulateOptions>();
  app.add_option("-f,--filename", options->file,
                 "Cluster file, as in examples/clusters, or - for standard input")
      ->required()
      ->check(RefuseEmpty);
  app.add_option("--set", options->sets, "Set a field: network.bandwidth=25Gbit/s (repeatable)")
      ->allow_extra_args(false);
  app.add_option(
         "--workers", options->workers,
         "Numbers of workers, such as 8,64; default: powers of two up to the cluster's size")
      ->delimiter(',')
      ->check(RefuseLeadingZero)
      ->check(CLI::Range(1, simulator::kMaxSimulatedWorkers));
  app.add_option(
         "--algorithms", options->algorithms,
         "Values of exchange.algorithm, such as gossip-grad,allreduce; default: all but none")
      ->delimiter(',');
  AddSeedOption(app, &options->seed, "Seed of partners, stragglers and compute times");
  AddOutput(app, &options->output,
            {{"table", "human-readable (default)"},
             kJsonForm,
             kYamlForm,
             {"html", "charts and tables in one self-contained HTML file"}});
  return [options](Session& session) { return RunSimulate(session, *options); };
}

}  // namespace gg
