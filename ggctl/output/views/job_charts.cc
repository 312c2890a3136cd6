// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_charts.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <limits>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/job_metrics.h"
#include "ggctl/output/views/worker_pace.h"
#include "ggctl/report/charts.h"
#include "ggctl/report/heat_map.h"
#include "ggctl/report/number_text.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr double kNoValue = std::numeric_limits<double>::quiet_NaN();

// In which a reader counts a run of that length.
struct TimeUnit {
  const char* name;
  double seconds;
};
TimeUnit UnitOf(double seconds) {
  if (seconds <= 300) return {"seconds", 1};
  if (seconds <= 3 * 3600.0) return {"minutes", 60};
  if (seconds <= 3 * 86400.0) return {"hours", 3600};
  return {"days", 86400};
}

// The time axis that all charts of a job share.
class Course {
 public:
  // `first` and `last` are the times of the points.
  Course(const v1::Job& job, absl::Time first, absl::Time last,
         const std::vector<CourseEvent>& events)
      : start_(job.has_started() ? ToTime(job.started()) : first),
        unit_(UnitOf(absl::ToDoubleSeconds(last - start_))),
        end_(At(last)) {
    for (const CourseEvent& event : events)
      marks_.push_back({event.seconds / unit_.seconds, event.label, event.warning});
  }

  double At(absl::Time time) const { return absl::ToDoubleSeconds(time - start_) / unit_.seconds; }
  std::string name() const { return absl::StrCat(unit_.name, " since the start"); }
  const std::vector<ChartMark>& marks() const { return marks_; }
  double end() const { return end_; }

 private:
  const absl::Time start_;
  const TimeUnit unit_;
  const double end_;
  std::vector<ChartMark> marks_;
};

// The numbers of one metric; empty where the source does not have it.
std::vector<double> Column(const JobMetrics& metrics, absl::string_view name) {
  for (size_t i = 0; i < metrics.metrics.size(); ++i) {
    if (metrics.metrics[i].name != name) continue;
    std::vector<double> values;
    for (const JobMetrics::Point& point : metrics.points) values.push_back(point.values[i]);
    return values;
  }
  return {};
}

bool HasValue(const std::vector<double>& values) {
  return std::any_of(values.begin(), values.end(), [](double v) { return std::isfinite(v); });
}

struct CurveSource {
  const char* name;
  const char* metric;
  const char* without = nullptr;  // a metric that is part of it and does not count
};
struct CourseChart {
  const char* title;
  const char* y_name;
  ValueText text;
  bool from_zero;
  std::vector<CurveSource> lines;
  const char* low = nullptr;  // metrics: the range around the first line
  const char* high = nullptr;
};

const std::vector<CourseChart>& Charts() {
  static const auto* const charts = new std::vector<CourseChart>{
      {"Training loss", "loss", Plain, false, {{"mean", "loss"}}, "loss_min", "loss_max"},
      {"Test loss of the replicas", "loss", Plain, false, {{"mean", "test_loss"}}},
      {"Test accuracy of the replicas",
       "accuracy",
       PercentText,
       false,
       {{"mean", "test_accuracy"}}},
      {"Throughput", "samples per second", Plain, true, {{"all workers", "samples_per_second"}}},
      {"Distance between partners before mixing",
       "distance",
       Plain,
       true,
       {{"median", "partner_distance"}},
       "partner_distance_min",
       "partner_distance_max"},
      {"Waiting for others",
       "share of step time",
       PercentText,
       true,
       {{"for partners", "comm_wait_ratio", "ring_wait_ratio"},
        {"on the sample ring", "ring_wait_ratio"}}},
      {"Staleness: age of the partner's model when mixed",
       "steps",
       Plain,
       true,
       {{"mean", "staleness_steps"}}},
      {"Skipped exchanges",
       "exchanges so far",
       Plain,
       true,
       {{"all workers", "skipped_exchanges"}}},
      {"Workers", "workers", Plain, true, {{"in the job", "workers"}}},
      {"Learning rate", "rate", Plain, true, {{"furthest worker", "learning_rate"}}},
      {"Consensus distance: replicas from their mean",
       "distance",
       Plain,
       true,
       {{"estimate", "consensus_distance"}}},
  };
  return *charts;
}

std::vector<Point> PointsOf(const Course& course, const JobMetrics& metrics,
                            const CurveSource& line) {
  const std::vector<double> values = Column(metrics, line.metric);
  const std::vector<double> parts =
      line.without == nullptr ? std::vector<double>() : Column(metrics, line.without);
  std::vector<Point> points;
  for (size_t i = 0; i < values.size(); ++i) {
    const double part = i < parts.size() && std::isfinite(parts[i]) ? parts[i] : 0;
    points.emplace_back(course.At(metrics.points[i].time), std::max(0.0, values[i] - part));
    if (!std::isfinite(values[i])) points.back().second = kNoValue;
  }
  return points;
}

std::vector<BandPoint> Band(const Course& course, const JobMetrics& metrics,
                            const CourseChart& chart) {
  if (chart.low == nullptr) return {};
  const std::vector<double> low = Column(metrics, chart.low), high = Column(metrics, chart.high);
  std::vector<BandPoint> band;
  for (size_t i = 0; i < std::min(low.size(), high.size()); ++i) {
    if (std::isfinite(low[i]) && std::isfinite(high[i]))
      band.push_back({course.At(metrics.points[i].time), low[i], high[i]});
  }
  return band;
}

LineChart Framed(const Course& course, const char* title, const char* y_name, ValueText y_text) {
  LineChart chart;
  chart.title = title;
  chart.x_name = course.name();
  chart.y_name = y_name;
  chart.x_text = Plain;
  chart.y_text = y_text;
  chart.marks = course.marks();
  chart.x_holds = {0, course.end()};
  return chart;
}

// What stayed as it was all the time is a word, not a chart.
bool IsWorthAChart(const CourseChart& chart, const JobMetrics& metrics) {
  const std::vector<double> values = Column(metrics, chart.lines.front().metric);
  if (!HasValue(values)) return false;
  const absl::string_view metric = chart.lines.front().metric;
  if (metric != "workers" && metric != "skipped_exchanges") return true;
  return std::any_of(values.begin(), values.end(), [&](double v) { return v != values.front(); });
}

std::string StepTimeFigure(const Course& course, const v1::JobHistory& history) {
  struct Part {
    const char* name;
    double StepParts::*seconds;
  };
  LineChart chart = Framed(course, "Step time, mean over the workers", "milliseconds", Plain);
  chart.from_zero = true;
  const std::vector<StepParts> parts = StepPartsOf(history);
  bool any = false;
  for (const Part& part :
       {Part{"computing", &StepParts::compute}, Part{"loading data", &StepParts::data},
        Part{"waiting for others", &StepParts::wait}}) {
    Series& series = chart.series.emplace_back();
    series.name = part.name;
    for (size_t i = 0; i < parts.size(); ++i) {
      const double seconds = parts[i].*part.seconds;
      any = any || std::isfinite(seconds);
      series.points.emplace_back(course.At(ToTime(history.points(static_cast<int>(i)).time())),
                                 seconds * 1000);
    }
  }
  return any ? Draw(chart) : "";
}

}  // namespace

std::vector<std::string> CourseFigures(const v1::Job& job, const v1::JobHistory& history,
                                       const std::vector<CourseEvent>& events) {
  const JobMetrics metrics = MetricsOf(job, history);
  if (metrics.points.empty()) return {};
  const Course course(job, metrics.points.front().time, metrics.points.back().time, events);
  std::vector<std::string> figures;
  for (const CourseChart& one : Charts()) {
    if (!IsWorthAChart(one, metrics)) continue;
    LineChart chart = Framed(course, one.title, one.y_name, one.text);
    chart.from_zero = one.from_zero;
    for (const CurveSource& line : one.lines)
      chart.series.push_back({line.name, PointsOf(course, metrics, line)});
    chart.series.front().band = Band(course, metrics, one);
    figures.push_back(Draw(chart));
  }
  if (std::string figure = StepTimeFigure(course, history); !figure.empty())
    figures.push_back(std::move(figure));
  return figures;
}

std::string StragglerFigure(const v1::Job& job, const v1::JobHistory& history,
                            const std::vector<CourseEvent>& events) {
  if (history.workers_size() < 2 || history.points_size() < 2) return "";
  const Course course(job, ToTime(history.points(0).time()),
                      ToTime(history.points().rbegin()->time()), events);
  HeatMap map;
  map.title = "Step time without waits, relative to the median of all workers";
  map.x_name = course.name();
  map.x_text = Plain;
  map.marks = course.marks();
  map.levels = {{0, "usual"},       {1.1, "1.1 times"}, {kSlowFactor, "1.25 times"},
                {1.5, "1.5 times"}, {2, "2 times"},     {3, "3 times and more"}};
  for (const v1::HistoryPoint& point : history.points())
    map.ends.push_back(course.At(ToTime(point.time())));
  // The first point ends a span as long as the next one.
  map.begin = std::max(0.0, 2 * map.ends[0] - map.ends[1]);
  const Slowness slowness = SlownessOf(history);
  for (int i = 0; i < history.workers_size(); ++i)
    map.rows.push_back({history.workers(i).worker_id(), slowness[static_cast<size_t>(i)]});
  std::sort(map.rows.begin(), map.rows.end(),
            [](const HeatRow& a, const HeatRow& b) { return NaturalLess(a.name, b.name); });
  return Draw(map);
}

std::string PhaseFigure(const v1::JobResult& result) {
  double sum = 0;
  for (const auto& [phase, seconds] : result.phase_seconds()) sum += seconds;
  if (!(sum > 0)) return "";
  BarChart chart;
  chart.title = "Training time by phase, mean over the workers";
  chart.text = PercentText;
  // The map of protobuf has no order.
  const std::map<std::string, double> phases(result.phase_seconds().begin(),
                                             result.phase_seconds().end());
  for (const auto& [phase, seconds] : phases) {
    chart.bars.push_back({absl::StrCat(phase, ", ", ShortDuration(seconds)),
                          std::round(seconds / sum * 1000) / 1000});
  }
  return Draw(chart);
}

}  // namespace gg
