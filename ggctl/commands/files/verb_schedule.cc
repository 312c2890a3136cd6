// SPDX-License-Identifier: Apache-2.0
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/schedule/graph.h"
#include "core/schedule/schedule.h"
#include "core/status.h"
#include "ggctl/commands/seed_option.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/advice.h"
#include "ggctl/output/output.h"
#include "ggctl/output/pager.h"
#include "ggctl/output/views/schedule_view.h"
#include "platform/file.h"

namespace gg {
namespace {

// Beyond, nobody looks at it any more.
constexpr int kMostWorkers = 256;
constexpr uint64_t kMostSteps = 10000;

struct ScheduleExplainOptions {
  std::string schedule;
  std::optional<int> workers;
  std::optional<uint64_t> steps;
  uint64_t seed = 1;
  bool no_rotate = false;
  std::string graph_file;
  std::optional<int> groups;
  std::string output;
};

absl::StatusOr<std::unique_ptr<PartnerSchedule>> Make(const ScheduleExplainOptions& options) {
  const auto wrong = [](const auto&... parts) {
    return absl::InvalidArgumentError(absl::StrCat(parts...));
  };
  ScheduleOptions made = {.seed = options.seed, .rotate = !options.no_rotate};
  const bool graph = options.schedule == "graph";
  const bool hierarchical = options.schedule == "hierarchical";
  if (graph == options.graph_file.empty()) {
    return graph ? wrong("schedule graph needs --graph-file")
                 : wrong("--graph-file is for schedule graph only");
  }
  if (hierarchical != options.groups.has_value()) {
    return hierarchical ? wrong("schedule hierarchical needs --groups")
                        : wrong("--groups is for schedule hierarchical only");
  }
  if (!graph && !options.workers.has_value()) return wrong("--workers is required");
  made.size = options.workers.value_or(1);
  if (graph) {
    GG_ASSIGN_OR_RETURN(const std::string text,
                        platform::ReadFile(options.graph_file, kLongestScheduleGraph));
    GG_ASSIGN_OR_RETURN(ScheduleGraph parsed, ParseScheduleGraph(text, options.graph_file));
    if (!options.workers.has_value()) made.size = parsed.size;
    if (made.size > kMostWorkers) {
      return wrong(options.graph_file, " is for ", Workers(made.size), ", at most ", kMostWorkers,
                   " can be shown");
    }
    made.graph = std::make_shared<ScheduleGraph>(std::move(parsed));
  }
  if (hierarchical) {
    if (made.size % *options.groups != 0) {
      return wrong(Workers(made.size), " cannot be split into ", *options.groups, " equal groups");
    }
    const int each = made.size / *options.groups;
    for (Rank r = 0; r < made.size; ++r) made.places.push_back(absl::StrCat(r / each));
  }
  return MakeSchedule(options.schedule, made);
}

// The known names, where the given one is not among them.
std::string NameMistake(const std::string& name) {
  std::vector<std::string> names;
  for (const absl::string_view known : ScheduleNames()) names.emplace_back(known);
  if (std::find(names.begin(), names.end(), name) != names.end()) return "";
  return absl::StrCat("no schedule \"", name, "\"; ", AdviceFor(name, names));
}

}  // namespace

Action AddScheduleExplain(CLI::App& app) {
  auto options = std::make_shared<ScheduleExplainOptions>();
  app.add_option("--schedule", options->schedule,
                 absl::StrCat("One of ", absl::StrJoin(ScheduleNames(), ", ")))
      ->required();
  app.add_option("--workers", options->workers,
                 "Number of workers; schedule graph reads it from the graph file")
      ->check(CLI::Range(1, kMostWorkers));
  app.add_option("--steps", options->steps, "Steps to show; default: one cycle")
      ->check(CLI::Range(uint64_t{1}, kMostSteps));
  AddSeedOption(app, &options->seed, "Job seed (train.seed)");
  app.add_flag("--no-rotate", options->no_rotate, "Do not permute the ranks between cycles");
  app.add_option("--graph-file", options->graph_file, "Graph file for schedule graph")
      ->check(RefuseEmpty);
  app.add_option("--groups", options->groups,
                 "Number of equal groups of consecutive workers, for schedule hierarchical")
      ->check(CLI::Range(1, kMostWorkers));
  AddOutput(app, &options->output,
            {{"table", "human-readable (default)"},
             kJsonForm,
             kYamlForm,
             {"dot", "a directed graph for Graphviz, edges labelled with steps"},
             {"svg", "a picture of the workers on a circle, one panel per step, at most 32"}});
  return [options](Session& session) {
    if (const std::string mistake = NameMistake(options->schedule); !mistake.empty()) {
      return session.Fail(ExitCode::kUsage, mistake);
    }
    const auto schedule = Make(*options);
    if (!schedule.ok()) {
      return session.Fail(ExitCode::kUsage, std::string(schedule.status().message()));
    }
    const uint64_t round = static_cast<uint64_t>(std::max(1, (*schedule)->round_length()));
    const ScheduleView view = ViewSchedule(**schedule, options->seed, !options->no_rotate,
                                           options->steps.value_or(std::min(round, kMostSteps)));
    if (IsDocument(options->output)) {
      WriteDocument(session, ScheduleToJson(view), options->output);
    } else if (options->output == "dot") {
      *session.out << ScheduleToDot(view) << std::flush;
    } else if (options->output == "svg") {
      *session.out << ScheduleToSvg(view) << std::flush;
    } else {
      PrintPaged(session, ScheduleToText(view));
    }
    return ExitCode::kOk;
  };
}

}  // namespace gg
