// SPDX-License-Identifier: Apache-2.0
#include "ggctl/compare/comparison.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <utility>

#include "absl/strings/match.h"
#include "core/spec/schema.h"
#include "ggctl/exit_code.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/script_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

bool Comparison::any_succeeded() const {
  return std::any_of(runs.begin(), runs.end(),
                     [](const ComparedRun& run) { return run.succeeded(); });
}

size_t Comparison::finished() const {
  return static_cast<size_t>(std::count_if(runs.begin(), runs.end(), [](const ComparedRun& run) {
    return run.outcome.exit_code != static_cast<int>(ExitCode::kInterrupted);
  }));
}

std::vector<Departure> DeparturesOf(const Comparison& comparison, size_t item) {
  std::vector<Departure> departures;
  for (const Field& field : Fields()) {
    if (absl::StartsWith(field.path, "spec.exchange.")) continue;
    std::string value = ValueToText(GetField(field, comparison.specs[item]));
    std::string of_job = ValueToText(GetField(field, comparison.spec));
    if (value == of_job) continue;
    departures.push_back({std::string(field.path), std::move(value), std::move(of_job)});
  }
  return departures;
}

SeedSpread SpreadOf(const std::vector<double>& values) {
  SeedSpread spread;
  for (const double value : values) {
    ++spread.count;
    spread.mean += (value - spread.mean) / spread.count;
  }
  if (spread.count < 2) return spread;
  double squares = 0;
  for (const double value : values) squares += (value - spread.mean) * (value - spread.mean);
  spread.deviation = std::sqrt(squares / (spread.count - 1));
  return spread;
}

const v1::EpochPoint* FirstAt(const RunOutcome& outcome, double target) {
  const auto& curve = outcome.job.progress().curve();
  const auto at = std::find_if(curve.begin(), curve.end(), [&](const v1::EpochPoint& point) {
    return point.test_accuracy() >= 0 && point.test_accuracy() >= target;
  });
  return at == curve.end() ? nullptr : &*at;
}

ItemSummary Summarize(const Comparison& comparison, size_t item) {
  ItemSummary summary;
  std::vector<double> accuracy, loss, epochs, seconds, rate, messages, bytes, distance;
  std::vector<double> exposed, comm_wait, exchange_seconds;
  std::vector<double> ring_messages, ring_bytes, ring_wait, ring_seconds, step_rate;
  std::map<std::string, std::vector<double>> logged;
  for (const ComparedRun& run : comparison.runs) {
    if (run.item != item) continue;
    ++summary.runs;
    if (!run.succeeded()) continue;
    ++summary.succeeded;
    const v1::JobResult& result = run.outcome.job.result();
    // Negative: there was no final average.
    if (result.test_accuracy() >= 0) {
      accuracy.push_back(result.test_accuracy());
      loss.push_back(result.test_loss());
    } else if (result.regression() && !(result.test_loss() < 0)) {
      loss.push_back(result.test_loss());
    }
    if (result.consensus_distance() >= 0) distance.push_back(result.consensus_distance());
    (CountsSteps(run.outcome.job) ? step_rate : rate)
        .push_back(Throughput(run.outcome.job, result.samples_per_second()));
    for (const std::string& name : LoggedNamesOf(result))
      logged[name].push_back(FinalValue(result, name));
    messages.push_back(result.messages_per_step());
    bytes.push_back(result.sent_bytes_per_step());
    exposed.push_back(ExposedRatio(result));
    comm_wait.push_back(result.comm_wait_ratio());
    exchange_seconds.push_back(result.exchange_wait_seconds());
    ring_messages.push_back(result.ring_messages_per_step());
    ring_bytes.push_back(result.ring_sent_bytes_per_step());
    ring_wait.push_back(result.ring_wait_ratio());
    ring_seconds.push_back(result.ring_wait_seconds());
    if (const v1::EpochPoint* point = FirstAt(run.outcome, comparison.target); point != nullptr) {
      epochs.push_back(point->epoch());
      seconds.push_back(point->train_seconds());
    }
  }
  summary.accuracy = SpreadOf(accuracy);
  summary.loss = SpreadOf(loss);
  summary.target_epochs = SpreadOf(epochs);
  summary.target_seconds = SpreadOf(seconds);
  summary.samples_per_second = SpreadOf(rate);
  summary.messages_per_step = SpreadOf(messages);
  summary.bytes_per_step = SpreadOf(bytes);
  summary.exposed = SpreadOf(exposed);
  summary.comm_wait = SpreadOf(comm_wait);
  summary.exchange_seconds = SpreadOf(exchange_seconds);
  summary.ring_messages = SpreadOf(ring_messages);
  summary.ring_bytes = SpreadOf(ring_bytes);
  summary.ring_wait = SpreadOf(ring_wait);
  summary.ring_seconds = SpreadOf(ring_seconds);
  summary.distance = SpreadOf(distance);
  summary.steps_per_second = SpreadOf(step_rate);
  for (const auto& [name, values] : logged) summary.logged[name] = SpreadOf(values);
  return summary;
}

double FinalValue(const v1::JobResult& result, const std::string& name) {
  const double last = LoggedValue(result, name);
  if (name != "loss" || result.train_loss_size() == 0) return last;
  const double mean = *result.train_loss().rbegin();
  return std::isnan(mean) ? last : mean;  // the last epoch may have logged none
}

std::vector<std::string> LoggedInRuns(const Comparison& comparison) {
  LoggedNames names;
  for (const ComparedRun& run : comparison.runs) {
    if (run.succeeded()) names.Add(run.outcome.job.result());
  }
  return names.Sorted();
}

std::string RankedBy(const Comparison& comparison) {
  const std::vector<std::string> names = LoggedInRuns(comparison);
  for (const char* name : {"val_loss", "loss"}) {
    if (std::find(names.begin(), names.end(), name) != names.end()) return name;
  }
  return "";
}

std::vector<size_t> RankedItems(const Comparison& comparison) {
  const std::string by = RankedBy(comparison);
  std::vector<size_t> items(comparison.items.size());
  std::iota(items.begin(), items.end(), size_t{0});
  std::vector<double> means;
  for (const size_t item : items) {
    const SeedSpread spread = Summarize(comparison, item).logged[by];
    const bool known = spread.count > 0 && std::isfinite(spread.mean);
    means.push_back(known ? spread.mean : std::numeric_limits<double>::infinity());
  }
  std::stable_sort(items.begin(), items.end(),
                   [&](size_t a, size_t b) { return means[a] < means[b]; });
  return items;
}

ItemCurves CurvesOf(const Comparison& comparison, size_t item, const PointValue& x,
                    const PointValue& y) {
  ItemCurves curves;
  for (const ComparedRun& run : comparison.runs) {
    if (run.item != item || !run.succeeded()) continue;
    auto& line = curves.each.emplace_back();
    for (const v1::EpochPoint& point : run.outcome.job.progress().curve())
      line.emplace_back(x(point), y(point));
  }
  if (curves.each.empty()) return curves;
  size_t shortest = curves.each.front().size();
  for (const auto& line : curves.each) shortest = std::min(shortest, line.size());
  for (size_t i = 0; i < shortest; ++i) {
    double sum_x = 0, sum_y = 0;
    for (const auto& line : curves.each) {
      sum_x += line[i].first;
      sum_y += line[i].second;
    }
    const double count = static_cast<double>(curves.each.size());
    curves.mean.emplace_back(sum_x / count, sum_y / count);
  }
  return curves;
}

}  // namespace gg
