// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/simulation_view.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "core/spec/schema.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/format.h"
#include "ggctl/report/page.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;

using simulator::Prediction;
using simulator::Simulation;

std::string RoundedText(double value) {
  return value >= 100 ? Thousands(value) : absl::StrFormat("%.3g", value);
}

std::string StepTime(double seconds) {
  return seconds >= 1 ? RoundedText(seconds) + " s" : RoundedText(1e3 * seconds) + " ms";
}

std::string Choice(const Prediction& result) {
  return absl::StrCat(result.algorithm, " on ", Thousands(result.workers),
                      result.workers == 1 ? " worker (" : " workers (",
                      RoundedText(result.speedup()), " times one worker, ",
                      Percent(result.efficiency(), 0), " efficient)");
}

std::string Recommendation(const Simulation& simulation) {
  const Prediction* fastest = simulator::Fastest(simulation, /*every_step_only=*/false);
  const Prediction* close = simulator::Fastest(simulation, /*every_step_only=*/true);
  std::string line = "No recommendation: none of these methods keeps its replicas together here";
  if (fastest != nullptr && fastest->speedup() < 1) {
    line = "Fastest: one worker alone";
  } else if (fastest != nullptr) {
    line = "Fastest: " + Choice(*fastest);
    if (close != nullptr && !fastest->every_step && close->speedup() >= 1) {
      absl::StrAppend(&line,
                      "; of those that wait for an exchange in every step: ", Choice(*close));
    }
  }
  return line + ". This speaks of speed, not accuracy.";
}

std::string Subject(const simulator::Cluster& cluster) {
  const bool global = cluster.global_batch > 0;
  return absl::StrCat(cluster.model.name, ", ",
                      Thousands(static_cast<double>(cluster.model.parameters)),
                      " parameters sent as ", cluster.exchange.encoding, ", ",
                      global ? cluster.global_batch : cluster.batch_size,
                      global ? " samples per step in all" : " samples per worker and step");
}

std::vector<std::string> Notes(const Simulation& simulation) {
  std::vector<std::string> notes;
  if (std::ranges::any_of(simulation.results, &Prediction::saturated)) {
    notes.emplace_back(
        "Saturated: the links cannot carry the method's exchanges, so a real job would skip some. "
        "Such a result is never recommended.");
  }
  if (std::ranges::any_of(simulation.results,
                          [](const Prediction& result) { return result.group_size > 1; })) {
    notes.emplace_back("hybrid runs only in the built-in engine, on CPUs.");
  }
  const double limit = FindField("spec.workers.max")->range.max;
  if (simulation.results.back().workers > limit) {
    notes.push_back(absl::StrCat("A real job takes at most ", Thousands(limit), " workers."));
  }
  std::map<std::string, std::pair<std::set<std::string>, std::set<int>>> by_reason;
  for (const simulator::Skipped& skipped : simulation.skipped) {
    by_reason[skipped.reason].first.insert(skipped.algorithm);
    by_reason[skipped.reason].second.insert(skipped.workers);
  }
  for (const auto& [reason, cases] : by_reason) {
    notes.push_back(absl::StrCat("Skipped ", absl::StrJoin(cases.first, ", "), " on ",
                                 absl::StrJoin(cases.second, ", "), " workers: ", reason));
  }
  return notes;
}

std::vector<std::vector<std::string>> ResultRows(const Simulation& simulation) {
  std::vector<std::vector<std::string>> rows = {{"ALGORITHM", "WORKERS", "STEP", "EFFICIENCY",
                                                 "SAMPLES/S", "BYTES/STEP", "MESSAGES/STEP",
                                                 "NOTE"}};
  for (const Prediction& result : simulation.results) {
    std::vector<std::string> notes;
    if (result.group_size > 1) notes.push_back(absl::StrCat("groups of ", result.group_size));
    if (result.group_size == 1) notes.emplace_back("no layer split");
    if (result.saturated) notes.emplace_back("saturated");
    if (result.failure_share >= 0.001)
      notes.push_back(Percent(result.failure_share) + " in recovery");
    rows.push_back({result.algorithm, Thousands(result.workers), StepTime(result.step_seconds),
                    Percent(result.efficiency()), RoundedText(result.samples_per_second()),
                    FormatBytes(result.bytes_per_step), RoundedText(result.messages_per_step),
                    notes.empty() ? "-" : absl::StrJoin(notes, ", ")});
  }
  return rows;
}

// A row for each algorithm, and a column for each number of workers.
std::vector<std::vector<std::string>> EfficiencyRows(const Simulation& simulation) {
  std::vector<std::vector<std::string>> rows = {{"workers"}};
  for (const Prediction& result : simulation.results) {
    const std::string workers = Thousands(result.workers);
    if (rows[0].back() != workers) rows[0].push_back(workers);
    auto row =
        std::ranges::find(rows, result.algorithm, [](const auto& cells) { return cells[0]; });
    if (row == rows.end()) row = rows.insert(row, {result.algorithm});
    row->resize(rows[0].size(), "-");
    row->back() = Percent(result.efficiency(), 0);
  }
  for (std::vector<std::string>& row : rows) row.resize(rows[0].size(), "-");
  return rows;
}

}  // namespace

std::string SimulationToText(const simulator::Cluster& cluster, const Simulation& simulation) {
  std::string text = absl::StrCat(Printable(cluster.name + ": " + Subject(cluster)), "\n\n",
                                  Table(ResultRows(simulation)), "\n");
  for (const std::string& note : Notes(simulation)) absl::StrAppend(&text, Printable(note), "\n");
  return absl::StrCat(text, Recommendation(simulation), "\n");
}

nlohmann::ordered_json SimulationToJson(const simulator::Cluster& cluster,
                                        const Simulation& simulation) {
  Json results = Json::array(), skipped = Json::array();
  for (const Prediction& result : simulation.results) {
    results.push_back({{"algorithm", result.algorithm},
                       {"workers", result.workers},
                       {"step_seconds", result.step_seconds},
                       {"efficiency", result.efficiency()},
                       {"bytes_per_step", result.bytes_per_step},
                       {"messages_per_step", result.messages_per_step},
                       {"compute_seconds", result.compute_seconds},
                       {"speedup", result.speedup()},
                       {"samples_per_second", result.samples_per_second()},
                       {"failure_share", result.failure_share},
                       {"saturated", result.saturated},
                       {"group_size", result.group_size > 0 ? Json(result.group_size) : Json()}});
  }
  for (const simulator::Skipped& one : simulation.skipped) {
    skipped.push_back(
        {{"algorithm", one.algorithm}, {"workers", one.workers}, {"reason", one.reason}});
  }
  const Prediction* fastest = simulator::Fastest(simulation, /*every_step_only=*/false);
  return {{"cluster", cluster.name},
          {"model", cluster.model.name},
          {"parameters", cluster.model.parameters},
          {"seed", simulation.seed},
          {"results", std::move(results)},
          {"skipped", std::move(skipped)},
          {"fastest", fastest == nullptr
                          ? Json()
                          : Json{{"algorithm", fastest->algorithm}, {"workers", fastest->workers}}},
          {"recommendation", Recommendation(simulation)},
          {"notes", Notes(simulation)}};
}

std::string SimulationToHtml(const simulator::Cluster& cluster, const Simulation& simulation) {
  Page page("Simulation of " + cluster.name);
  page.Paragraph(absl::StrCat(Subject(cluster), "; seed ", simulation.seed, "."));
  page.Paragraph(Recommendation(simulation));
  const int workers = simulation.results.back().workers;
  const std::string size =
      absl::StrCat(" on ", Thousands(workers), workers == 1 ? " worker" : " workers");
  Chart efficiency = {.title = "Efficiency" + size, .kind = "bars", .percent = true};
  Chart traffic = {.title = "MB per worker and step" + size, .kind = "bars"};
  for (const Prediction& result : simulation.results) {
    if (result.workers != workers) continue;
    const std::string name = result.algorithm + (result.saturated ? " (saturated)" : "");
    efficiency.series.push_back({.name = name, .y = {result.efficiency()}});
    traffic.series.push_back({.name = name, .y = {result.bytes_per_step / 1e6}});
  }
  page.Charts({efficiency, traffic});
  page.Heading("Efficiency by number of workers");
  page.Table(EfficiencyRows(simulation));
  page.Heading("Results");
  page.Table(ResultRows(simulation));
  for (const std::string& note : Notes(simulation)) page.Paragraph(note);
  return page.Html();
}

}  // namespace gg
