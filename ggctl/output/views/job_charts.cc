// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_charts.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/job_metrics.h"
#include "ggctl/output/views/script_job.h"
#include "ggctl/output/views/worker_pace.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

// Empty where the source does not have that metric.
std::vector<double> Column(const JobMetrics& metrics, absl::string_view name) {
  std::vector<double> values;
  for (size_t i = 0; i < metrics.metrics.size(); ++i) {
    if (metrics.metrics[i].name != name) continue;
    for (const JobMetrics::Point& point : metrics.points) values.push_back(point.values[i]);
  }
  return values;
}

// A count that never changed needs no chart.
std::vector<double> IfChanging(const std::vector<double>& values) {
  const bool changes =
      std::adjacent_find(values.begin(), values.end(), std::not_equal_to()) != values.end();
  return changes ? values : std::vector<double>();
}

std::vector<double> SecondsSinceStart(const v1::Job& job, const JobMetrics& metrics) {
  std::vector<double> seconds;
  for (const JobMetrics::Point& point : metrics.points) {
    const absl::Time start = job.has_started() ? ToTime(job.started()) : metrics.points[0].time;
    seconds.push_back(absl::ToDoubleSeconds(point.time - start));
  }
  return seconds;
}

// Returns those of the points' `seconds` that follow a pause or a restart.
std::vector<double> ResumedAt(const v1::JobHistory& history, const std::vector<double>& seconds) {
  std::vector<double> resumed;
  for (int i = 1; i < history.points_size(); ++i) {
    const uint64_t before = history.points(i - 1).first_view();
    if (before > 0 && before != history.points(i).first_view())
      resumed.push_back(seconds[static_cast<size_t>(i)]);
  }
  return resumed;
}

std::vector<Chart::Series> WaitingSeries(const v1::Job& job, const JobMetrics& metrics) {
  std::vector<double> partners = Column(metrics, "comm_wait_ratio");
  const std::vector<double> ring = Column(metrics, "ring_wait_ratio");
  for (size_t i = 0; i < std::min(partners.size(), ring.size()); ++i) {
    if (ring[i] > 0) partners[i] -= std::min(partners[i], ring[i]);
  }
  if (ring.empty()) return {{RunsDdp(job) ? "for other ranks" : "for partners", partners}};
  return {{"for partners", partners}, {"on the sample ring", ring}};
}

std::vector<Chart::Series> StepTimeSeries(const v1::Job& job, const v1::JobHistory& history) {
  std::vector<Chart::Series> series = {{"computing"}, {"loading data"}, {"waiting for others"}};
  for (const StepParts& parts : StepPartsOf(history)) {
    series[0].y.push_back(parts.compute * 1000);
    series[1].y.push_back(parts.data * 1000);
    series[2].y.push_back(parts.wait * 1000);
  }
  if (RunsDdp(job)) series.erase(series.begin() + 1);  // It does not report its loading.
  return series;
}

}  // namespace

std::vector<Chart> TrainingCharts(const v1::Job& job, const v1::JobHistory& history,
                                  const std::vector<Chart::Mark>& marks) {
  const JobMetrics metrics = MetricsOf(job, history);
  const auto of = [&](absl::string_view name) { return Column(metrics, name); };
  const std::vector<double> seconds = SecondsSinceStart(job, metrics);
  std::vector<Chart> charts;
  // The caller may adjust the returned chart until the next call.
  const auto add = [&](const char* title, const char* unit, std::vector<Chart::Series> series) {
    return &charts.emplace_back(Chart{.title = title,
                                      .unit = unit,
                                      .series = std::move(series),
                                      .x = seconds,
                                      .against = "time",
                                      .zero = true,
                                      .marks = marks,
                                      .breaks = ResumedAt(history, seconds)});
  };
  add("Training loss", "loss", {{"mean", of("loss"), of("loss_min"), of("loss_max")}})->zero =
      false;
  for (const Metric& metric : metrics.metrics) {
    if (!metric.logged.empty())
      add(metric.logged.c_str(), "logged value", {{"mean", of(metric.name)}})->zero = false;
  }
  add("Test loss of the replicas", "loss", {{"mean", of("test_loss")}})->zero = false;
  Chart* accuracy =
      add("Test accuracy of the replicas", "accuracy", {{"mean", of("test_accuracy")}});
  accuracy->percent = true;
  accuracy->zero = false;
  if (CountsSteps(job)) {
    add("Throughput", "steps per second", {{"each worker", of("steps_per_second")}});
  } else {
    add("Throughput", "samples per second", {{"all workers", of("samples_per_second")}});
  }
  add("Distance between partners before mixing", "distance",
      {{"median", of("partner_distance"), of("partner_distance_min"), of("partner_distance_max")}});
  add("Waiting for others", "share of step time", WaitingSeries(job, metrics))->percent = true;
  add("Staleness: age of the partner's model when mixed", "steps",
      {{"mean", of("staleness_steps")}});
  add("Skipped exchanges", "exchanges so far",
      {{"all workers", IfChanging(of("skipped_exchanges"))}});
  add("Workers", "workers", {{"in the job", IfChanging(of("workers"))}});
  add("Learning rate", "learning rate", {{"furthest worker", of("learning_rate")}});
  add("Consensus distance: replicas from their mean", "distance",
      {{"estimate", of("consensus_distance")}});
  add("Step time, mean over the workers", "milliseconds", StepTimeSeries(job, history));
  std::erase_if(charts, [](const Chart& chart) {
    const std::vector<double>& y = chart.series[0].y;
    return std::none_of(y.begin(), y.end(), [](double value) { return std::isfinite(value); });
  });
  return charts;
}

std::optional<Chart> StragglerChart(const v1::Job& job, const v1::JobHistory& history,
                                    const std::vector<Chart::Mark>& marks) {
  if (history.workers_size() < 2 || history.points_size() < 2) return std::nullopt;
  Chart chart = {.title = "Step time without waits",
                 .unit = "Relative to the median of the other workers",
                 .x = SecondsSinceStart(job, MetricsOf(job, history)),
                 .against = "time",
                 .kind = "heat",
                 .marks = marks};
  chart.breaks = ResumedAt(history, chart.x);
  // The first point ends an interval as long as the next one.
  chart.x.insert(chart.x.begin(), std::max(0.0, 2 * chart.x[0] - chart.x[1]));
  for (const v1::WorkerTrack& worker : history.workers()) {
    std::vector<double> ratios = SlownessOf(worker, history.points_size());
    ratios.insert(ratios.begin(), NAN);
    chart.series.push_back({worker.worker_id(), std::move(ratios)});
  }
  std::sort(chart.series.begin(), chart.series.end(),
            [](const auto& a, const auto& b) { return NaturalLess(a.name, b.name); });
  return chart;
}

std::optional<Chart> PhaseChart(const v1::JobResult& result) {
  // The map of protobuf has no order.
  const std::map<std::string, double> phases(result.phase_seconds().begin(),
                                             result.phase_seconds().end());
  double sum = 0;
  for (const auto& [phase, seconds] : phases) sum += seconds;
  if (!(sum > 0)) return std::nullopt;
  Chart chart = {
      .title = "Training time by phase, mean over the workers", .kind = "bars", .percent = true};
  for (const auto& [phase, seconds] : phases)
    chart.series.push_back({absl::StrCat(phase, ", ", ShortDuration(seconds)), {seconds / sum}});
  return chart;
}

}  // namespace gg
