// SPDX-License-Identifier: Apache-2.0
#include "ggctl/compare/compare_text.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/script_job.h"
#include "proto/json/documents.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

using Json = nlohmann::ordered_json;

Json Known(double value, bool known = true) {
  return known && std::isfinite(value) ? Json(value) : Json(nullptr);
}

Json SpreadToJson(const SeedSpread& spread) {
  return {{"count", spread.count},
          {"mean", Known(spread.mean, spread.count > 0)},
          {"deviation", Known(spread.deviation, spread.count > 1)}};
}

Json DeparturesToJson(const std::vector<Departure>& departures) {
  Json list = Json::array();
  for (const Departure& departure : departures) {
    list.push_back(
        {{"field", departure.path}, {"value", departure.value}, {"job", departure.of_job}});
  }
  return list;
}

Json SummaryToJson(const Comparison& comparison, size_t item) {
  const ItemSummary s = Summarize(comparison, item);
  Json json = {{"label", comparison.items[item].label},
               {"departures", DeparturesToJson(DeparturesOf(comparison, item))},
               {"runs", s.runs},
               {"succeeded", s.succeeded},
               {"test_accuracy", SpreadToJson(s.accuracy)},
               {"test_loss", SpreadToJson(s.loss)},
               {"epochs_to_target", SpreadToJson(s.target_epochs)},
               {"seconds_to_target", SpreadToJson(s.target_seconds)},
               {"samples_per_second", SpreadToJson(s.samples_per_second)},
               {"messages_per_step", SpreadToJson(s.messages_per_step)},
               {"sent_bytes_per_step", SpreadToJson(s.bytes_per_step)},
               {"comm_wait_ratio", SpreadToJson(s.comm_wait)},
               {"exchange_wait_seconds", SpreadToJson(s.exchange_seconds)},
               {"ring_wait_seconds", SpreadToJson(s.ring_seconds)},
               {"ring_wait_ratio", SpreadToJson(s.ring_wait)},
               {"ring_sent_bytes_per_step", SpreadToJson(s.ring_bytes)},
               {"ring_messages_per_step", SpreadToJson(s.ring_messages)},
               {"consensus_distance", SpreadToJson(s.distance)}};
  for (const auto& [name, spread] : s.logged) json["logged"][name] = SpreadToJson(spread);
  if (s.steps_per_second.count > 0) json["steps_per_second"] = SpreadToJson(s.steps_per_second);
  return json;
}

std::string SpreadText(const SeedSpread& spread, int digits, double factor = 1,
                       absl::string_view unit = "") {
  if (spread.count == 0) return "";
  std::string text = absl::StrFormat("%.*f", digits, spread.mean * factor);
  if (spread.count > 1) absl::StrAppendFormat(&text, "+-%.*f", digits, spread.deviation * factor);
  return absl::StrCat(text, unit);
}

// With how many of the runs reached it, unless all did.
std::string TargetText(const SeedSpread& spread, int digits, const ItemSummary& summary) {
  std::string text = SpreadText(spread, digits);
  if (spread.count < summary.succeeded && spread.count > 0)
    absl::StrAppend(&text, "(", spread.count, "/", summary.succeeded, ")");
  return text;
}

// Distances are compared by their size, not their digits.
std::string DistanceText(const SeedSpread& spread) {
  if (spread.count == 0) return "";
  std::string text = absl::StrFormat("%.2g", spread.mean);
  if (spread.count > 1) absl::StrAppendFormat(&text, "+-%.1g", spread.deviation);
  return text;
}

std::string RunsText(const ItemSummary& s) {
  return s.succeeded == s.runs ? absl::StrCat(s.runs) : absl::StrCat(s.succeeded, "/", s.runs);
}

// A logged number may be of any size.
std::string LoggedSpreadText(const SeedSpread& spread) {
  if (spread.count == 0) return "";
  std::string text = LoggedText(spread.mean);
  if (spread.count > 1) absl::StrAppendFormat(&text, "+-%.2g", spread.deviation);
  return text;
}

Rows ScriptTable(const Comparison& comparison) {
  const std::vector<std::string> names = LoggedInRuns(comparison);
  const bool steps = std::ranges::any_of(
      comparison.runs, [](const ComparedRun& run) { return CountsSteps(run.outcome.job); });
  Rows rows = {{"ALGORITHM", "RUNS"}};
  rows[0].insert(rows[0].end(), names.begin(), names.end());
  rows[0].insert(rows[0].end(), {steps ? "STEPS/S" : "SAMPLES/S", "MESSAGES/STEP", "BYTES/STEP",
                                 "EXPOSED", "DISTANCE"});
  for (const size_t item : RankedItems(comparison)) {
    ItemSummary s = Summarize(comparison, item);
    std::vector<std::string> row = {comparison.items[item].label, RunsText(s)};
    for (const std::string& name : names) row.push_back(LoggedSpreadText(s.logged[name]));
    row.insert(row.end(),
               {steps ? SpreadText(s.steps_per_second, 2) : SpreadText(s.samples_per_second, 0),
                SpreadText(s.messages_per_step, 2), SpreadText(s.bytes_per_step, 0),
                SpreadPercent(s.exposed, 1), DistanceText(s.distance)});
    rows.push_back(std::move(row));
  }
  return rows;
}

}  // namespace

std::string SpreadPercent(const SeedSpread& spread, int digits) {
  return SpreadText(spread, digits, 100, "%");
}

Json ComparisonToJson(const Comparison& comparison) {
  Json results = Json::array(), summary = Json::array();
  for (const ComparedRun& run : comparison.runs) {
    const CompareItem& item = comparison.items[run.item];
    Json settings = Json::object();
    for (const auto& [path, value] : item.settings) settings[path] = value;
    Json row = {{"label", item.label}, {"algorithm", ""}, {"seed", 0}, {"settings", settings}};
    row.update(OutcomeToJson(run.outcome));
    row["algorithm"] = item.algorithm;  // also where the coordinator never answered
    row["seed"] = run.seed;
    row["curve"] = CurveToJson(run.outcome.job.progress());
    results.push_back(std::move(row));
  }
  for (size_t i = 0; i < comparison.items.size(); ++i)
    summary.push_back(SummaryToJson(comparison, i));
  Json document;
  document["interrupted"] = comparison.interrupted;
  document["results"] = std::move(results);
  document["summary"] = std::move(summary);
  document["target"] = comparison.target;
  document["spec"] = SpecToJson(WithoutEnvValues(comparison.spec))["spec"];
  if (comparison.spec.runs_script()) document["target"] = nullptr;
  if (const std::string by = RankedBy(comparison); !by.empty()) {
    document["ranked_by"] = by;
    for (const size_t item : RankedItems(comparison))
      document["ranking"].push_back(comparison.items[item].label);
  }
  return document;
}

Rows ComparisonTable(const Comparison& comparison) {
  if (comparison.spec.runs_script()) return ScriptTable(comparison);
  const std::string target = absl::StrFormat("%g%%", comparison.target * 100);
  Rows rows = {{"ALGORITHM", "RUNS", "ACCURACY", "LOSS", absl::StrCat("EPOCHS-TO-", target),
                absl::StrCat("SECONDS-TO-", target), "SAMPLES/S", "MESSAGES/STEP", "BYTES/STEP",
                "EXPOSED", "DISTANCE"}};
  for (size_t i = 0; i < comparison.items.size(); ++i) {
    const ItemSummary s = Summarize(comparison, i);
    rows.push_back({comparison.items[i].label, RunsText(s), SpreadPercent(s.accuracy, 2),
                    SpreadText(s.loss, 4), TargetText(s.target_epochs, 1, s),
                    TargetText(s.target_seconds, 1, s), SpreadText(s.samples_per_second, 0),
                    SpreadText(s.messages_per_step, 2), SpreadText(s.bytes_per_step, 0),
                    SpreadPercent(s.exposed, 1), DistanceText(s.distance)});
  }
  return rows;
}

std::string InterruptedText(const Comparison& comparison) {
  if (!comparison.interrupted) return "";
  return absl::StrCat("interrupted after ", comparison.finished(), " of ", comparison.planned(),
                      comparison.planned() == 1 ? " run" : " runs", ": partial results");
}

Rows RingTable(const Comparison& comparison) {
  Rows rows;
  for (size_t i = 0; i < comparison.items.size(); ++i) {
    const ItemSummary s = Summarize(comparison, i);
    if (!(s.ring_messages.mean > 0)) continue;
    if (rows.empty())
      rows.push_back({"ALGORITHM", "RING-MESSAGES/STEP", "RING-BYTES/STEP", "RING-WAIT"});
    rows.push_back({comparison.items[i].label, SpreadText(s.ring_messages, 2),
                    SpreadText(s.ring_bytes, 0), SpreadPercent(s.ring_wait, 1)});
  }
  return rows;
}

Rows DepartureTable(const Comparison& comparison) {
  Rows rows;
  for (size_t i = 0; i < comparison.items.size(); ++i) {
    for (const Departure& departure : DeparturesOf(comparison, i)) {
      if (rows.empty()) rows.push_back({"ALGORITHM", "FIELD", "VALUE", "OF-THE-JOB"});
      rows.push_back(
          {comparison.items[i].label, departure.path, departure.value, departure.of_job});
    }
  }
  return rows;
}

Rows FailureTable(const Comparison& comparison) {
  Rows rows;
  for (const ComparedRun& run : comparison.runs) {
    if (run.succeeded()) continue;
    if (rows.empty()) rows.push_back({"ALGORITHM", "SEED", "STATE", "REASON"});
    rows.push_back({comparison.items[run.item].label, absl::StrCat(run.seed), run.outcome.state,
                    run.outcome.reason});
  }
  return rows;
}

}  // namespace gg
