// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_metrics.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <type_traits>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_replace.h"
#include "core/csv_cell.h"
#include "core/status.h"
#include "ggctl/jobfile/job_file.h"
#include "ggctl/output/advice.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/script_job.h"
#include "proto/json/steps_run.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr double kMissing = std::numeric_limits<double>::quiet_NaN();

template <typename Message>
double TestLossOf(const Message& point) {
  return point.has_test_loss() ? point.test_loss() : kMissing;
}

// One metric as each of the two sources has it; null = it does not. What only epochs know is known when the job is over.
struct MetricSource {
  struct {
    const char* name;
    const char* tag;
    bool in_table;
  } metric;  // as Metric
  double (*of_history)(const v1::HistoryPoint&);
  double (*of_epoch)(const v1::EpochPoint&);
};
#define GG_OF(message, field) [](const v1::message& p) -> double { return p.field(); }
constexpr MetricSource kMetricSources[] = {
    {{"epoch", "train/epoch", true}, GG_OF(HistoryPoint, epoch), GG_OF(EpochPoint, epoch)},
    {{"loss", "train/loss", true}, GG_OF(HistoryPoint, loss), GG_OF(EpochPoint, train_loss)},
    {{"loss_min", "train/loss_min", false}, GG_OF(HistoryPoint, loss_min), nullptr},
    {{"loss_max", "train/loss_max", false}, GG_OF(HistoryPoint, loss_max), nullptr},
    {{"learning_rate", "train/learning_rate", false}, GG_OF(HistoryPoint, learning_rate), nullptr},
    {{"test_accuracy", "test/accuracy", true},
     GG_OF(HistoryPoint, test_accuracy),
     GG_OF(EpochPoint, test_accuracy)},
    {{"samples_per_second", "perf/samples_per_sec", true},
     GG_OF(HistoryPoint, samples_per_second),
     nullptr},
    {{"comm_wait_ratio", "perf/comm_wait_ratio", true},
     GG_OF(HistoryPoint, comm_wait_ratio),
     GG_OF(EpochPoint, comm_wait_ratio)},
    {{"ring_wait_ratio", "perf/ring_wait_ratio", false},
     GG_OF(HistoryPoint, ring_wait_ratio),
     GG_OF(EpochPoint, ring_wait_ratio)},
    {{"partner_distance", "gossip/partner_distance", true},
     GG_OF(HistoryPoint, distance_median),
     nullptr},
    {{"partner_distance_min", "gossip/partner_distance_min", false},
     GG_OF(HistoryPoint, distance_min),
     nullptr},
    {{"partner_distance_max", "gossip/partner_distance_max", false},
     GG_OF(HistoryPoint, distance_max),
     nullptr},
    {{"consensus_distance", "gossip/consensus_distance", false},
     nullptr,
     GG_OF(EpochPoint, consensus_distance)},
    {{"staleness_steps", "gossip/staleness_steps", false},
     GG_OF(HistoryPoint, staleness_steps),
     nullptr},
    {{"skipped_exchanges", "gossip/skipped_exchanges", false},
     GG_OF(HistoryPoint, skipped_exchanges),
     nullptr},
    {{"sent_bytes", "gossip/sent_bytes", false}, nullptr, GG_OF(EpochPoint, sent_bytes)},
    {{"workers", "cluster/workers", false}, GG_OF(HistoryPoint, workers), nullptr},
    {{"test_loss", "test/loss", true}, TestLossOf<v1::HistoryPoint>, TestLossOf<v1::EpochPoint>},
};
#undef GG_OF

template <typename Point>
double ValueOf(double (*source)(const Point&), const Point& point) {
  const double value = source == nullptr ? kMissing : source(point);
  return std::isfinite(value) && value >= 0 ? value : kMissing;
}

// `source` is the member of MetricSource that reads these points.
template <typename Point, typename TimeOf>
std::vector<JobMetrics::Point> Collect(double (*MetricSource::*source)(const Point&),
                                       const google::protobuf::RepeatedPtrField<Point>& points,
                                       TimeOf time_of) {
  std::vector<JobMetrics::Point> rows;
  for (const Point& point : points) {
    JobMetrics::Point& row = rows.emplace_back();
    row.time = time_of(point);
    row.step = point.step();
    row.steps_run = point.step();
    for (const MetricSource& one : kMetricSources)
      row.values.push_back(ValueOf(one.*source, point));
  }
  return rows;
}

// What a history does not have, at the points in which the epochs ended.
void AddFromEpochs(const google::protobuf::RepeatedPtrField<v1::EpochPoint>& epochs,
                   std::vector<JobMetrics::Point>* points) {
  for (const v1::EpochPoint& epoch : epochs) {
    auto point = std::find_if(points->begin(), points->end(), [&](const JobMetrics::Point& one) {
      return one.step >= epoch.step();
    });
    if (point == points->end()) --point;
    for (size_t i = 0; i < std::size(kMetricSources); ++i) {
      if (kMetricSources[i].of_history == nullptr)
        point->values[i] = ValueOf(kMetricSources[i].of_epoch, epoch);
    }
  }
}

bool IsKnown(const JobMetrics& metrics, size_t column) {
  return std::any_of(metrics.points.begin(), metrics.points.end(),
                     [&](const JobMetrics::Point& p) { return !std::isnan(p.values[column]); });
}

std::string TimeText(absl::Time time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone());
}

void KeepColumns(const std::vector<size_t>& columns, JobMetrics* metrics) {
  const auto keep = [&](auto& list) {
    auto kept = std::remove_reference_t<decltype(list)>();
    for (const size_t column : columns) kept.push_back(list[column]);
    list = std::move(kept);
  };
  keep(metrics->metrics);
  for (JobMetrics::Point& point : metrics->points) keep(point.values);
}

// The number of metrics if there is none.
size_t MetricIndex(const JobMetrics& metrics, const std::string& name) {
  return static_cast<size_t>(std::ranges::find(metrics.metrics, name, &Metric::name) -
                             metrics.metrics.begin());
}

// `points` are those that `metrics` was made of.
template <typename Points>
void AdaptToScript(const v1::Job& job, const Points& points, JobMetrics* metrics) {
  std::vector<size_t> columns;
  for (size_t i = 0; i < metrics->metrics.size(); ++i) {
    const std::string& name = metrics->metrics[i].name;
    if (name != "test_accuracy" && name != "test_loss" && name != "ring_wait_ratio")
      columns.push_back(i);
  }
  KeepColumns(columns, metrics);
  if (RunsDdp(job)) {
    for (const char* unknown : {"epoch", "staleness_steps"}) {
      const size_t column = MetricIndex(*metrics, unknown);
      for (JobMetrics::Point& point : metrics->points) point.values[column] = kMissing;
    }
  }
  if (CountsSteps(job)) {
    const size_t rate = MetricIndex(*metrics, "samples_per_second"),
                 workers = MetricIndex(*metrics, "workers");
    metrics->metrics[rate] = {"steps_per_second", "perf/steps_per_sec", true};
    for (JobMetrics::Point& point : metrics->points)
      point.values[rate] /= std::max(1.0, point.values[workers]);
  }
  LoggedNames names;
  for (const auto& point : points) names.Add(point);
  for (const std::string& logged : names.Sorted()) {
    std::string name = logged;
    // The loss has its column already, but without negative values.
    if (logged != "loss") {
      while (name == "time" || name == "step" ||
             MetricIndex(*metrics, name) < metrics->metrics.size())
        name.insert(0, "logged/");
      metrics->metrics.push_back({name, absl::StrCat("script/", logged), true, logged});
    }
    const size_t column = MetricIndex(*metrics, name);
    for (int i = 0; i < points.size(); ++i) {
      std::vector<double>& values = metrics->points[static_cast<size_t>(i)].values;
      const double value = LoggedValue(points[i], logged);
      values.resize(metrics->metrics.size());
      values[column] = std::isfinite(value) ? value : kMissing;
    }
  }
}

}  // namespace

JobMetrics MetricsOf(const v1::Job& job, const v1::JobHistory& history) {
  JobMetrics metrics;
  metrics.job = job.spec().name();
  for (const MetricSource& one : kMetricSources)
    metrics.metrics.push_back({one.metric.name, one.metric.tag, one.metric.in_table});
  const auto& epochs = job.progress().curve();
  if (history.points_size() > 0) {
    metrics.points = Collect(&MetricSource::of_history, history.points(),
                             [](const v1::HistoryPoint& point) { return ToTime(point.time()); });
    const std::vector<uint64_t> steps_run = StepsRun(history, job.progress());
    for (size_t i = 0; i < steps_run.size(); ++i) metrics.points[i].steps_run = steps_run[i];
    AddFromEpochs(epochs, &metrics.points);
    if (RunsScript(job)) AdaptToScript(job, history.points(), &metrics);
  } else {
    metrics.points = Collect(&MetricSource::of_epoch, epochs, [&](const v1::EpochPoint& point) {
      return ToTime(job.started()) + absl::Seconds(point.train_seconds());
    });
    if (RunsScript(job)) AdaptToScript(job, epochs, &metrics);
  }
  return metrics;
}

std::vector<std::string> MetricNames() {
  std::vector<std::string> names;
  for (const MetricSource& one : kMetricSources) names.emplace_back(one.metric.name);
  return names;
}

absl::StatusOr<JobMetrics> ReadMetrics(JobClient* client, const std::string& name) {
  GG_ASSIGN_OR_RETURN(const v1::Job job, client->Get(name));
  GG_ASSIGN_OR_RETURN(const v1::JobHistory history, client->History(job.id()));
  return MetricsOf(job, history);
}

absl::Status KeepMetrics(const std::vector<std::string>& names, JobMetrics* metrics) {
  std::vector<std::string> known;
  known.reserve(metrics->metrics.size());
  for (const Metric& metric : metrics->metrics) known.push_back(metric.name);
  std::vector<size_t> columns;
  for (const std::string& name : names) {
    const auto found = std::find(known.begin(), known.end(), name);
    if (found == known.end()) {
      return absl::InvalidArgumentError(
          absl::StrCat("no metric \"", name, "\"; ", AdviceFor(name, known)));
    }
    columns.push_back(static_cast<size_t>(found - known.begin()));
  }
  KeepColumns(columns, metrics);
  for (Metric& metric : metrics->metrics) metric.in_table = true;
  return absl::OkStatus();
}

std::string MetricsToCsv(const JobMetrics& metrics) {
  std::string out = "time,step";
  for (const Metric& metric : metrics.metrics) absl::StrAppend(&out, ",", CsvCell(metric.name));
  out += '\n';
  for (const JobMetrics::Point& point : metrics.points) {
    absl::StrAppend(&out, TimeText(point.time), ",", point.step);
    for (const double value : point.values)
      absl::StrAppend(&out, ",", std::isnan(value) ? "" : absl::StrFormat("%.9g", value));
    out += '\n';
  }
  return out;
}

nlohmann::ordered_json MetricsToJson(const JobMetrics& metrics) {
  nlohmann::ordered_json items = nlohmann::ordered_json::array();
  for (const JobMetrics::Point& point : metrics.points) {
    nlohmann::ordered_json item = {{"time", TimeText(point.time)}, {"step", point.step}};
    for (size_t i = 0; i < metrics.metrics.size(); ++i) {
      const double value = point.values[i];
      item[metrics.metrics[i].name] =
          std::isnan(value) ? nlohmann::ordered_json(nullptr) : nlohmann::ordered_json(value);
    }
    items.push_back(std::move(item));
  }
  return {{"apiVersion", kApiVersion},
          {"kind", "MetricList"},
          {"job", metrics.job},
          {"items", std::move(items)}};
}

std::vector<std::vector<std::string>> MetricsTable(const JobMetrics& metrics) {
  std::vector<size_t> columns;
  for (size_t i = 0; i < metrics.metrics.size(); ++i) {
    if (metrics.metrics[i].in_table && IsKnown(metrics, i)) columns.push_back(i);
  }
  std::vector<std::vector<std::string>> rows = {{"STEP"}};
  for (const size_t i : columns) {
    rows[0].push_back(
        absl::AsciiStrToUpper(absl::StrReplaceAll(metrics.metrics[i].name, {{"_", "-"}})));
  }
  for (const JobMetrics::Point& point : metrics.points) {
    std::vector<std::string>& row = rows.emplace_back();
    row.push_back(absl::StrCat(point.step));
    for (const size_t i : columns) {
      const double value = point.values[i];
      row.push_back(std::isnan(value) ? "" : absl::StrFormat("%.4g", value));
    }
  }
  return rows;
}

}  // namespace gg
