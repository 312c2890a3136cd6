// SPDX-License-Identifier: Apache-2.0
#include "telemetry/metrics_relay.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/metrics/catalogue.h"
#include "telemetry/histogram_bounds.h"

namespace gg {
namespace {

using nlohmann::json;
using prometheus::ClientMetric;
using prometheus::MetricType;

constexpr size_t kMaxRelayedLabelBytes = 256;

// Describes one metric that a worker may report.
struct RelayedMetric {
  absl::string_view name;
  MetricType type;
  bool of_job;
  std::vector<LabelInfo> labels;
  std::vector<double> bounds;
};
using RelayedMetrics = std::map<std::string, RelayedMetric>;  // The keys are names in a report.

std::string NameInReport(absl::string_view name) {
  return std::string(absl::StripPrefix(name, "gossipgrad_"));
}

RelayedMetrics ListRelayedMetrics() {
  RelayedMetrics metrics;
  const auto add = [&](const MetricInfo& info, MetricType type, std::vector<double> bounds = {}) {
    if (info.scope == "coordinator") return;
    metrics[NameInReport(info.name)] = {info.name, type, info.scope == "job", LabelsOf(info),
                                        std::move(bounds)};
  };
  for (const MetricInfo& info : CounterInfos()) add(info, MetricType::Counter);
  for (const MetricInfo& info : GaugeInfos()) add(info, MetricType::Gauge);
  for (size_t i = 0; i < HistogramInfos().size(); ++i)
    add(HistogramInfos()[i], MetricType::Histogram, HistogramBounds(static_cast<HistogramId>(i)));
  add({"gossipgrad_build_info", "version,compiler", "worker", ""}, MetricType::Gauge);
  add({"process_cpu_seconds_total", "", "worker", ""}, MetricType::Counter);
  for (const char* name :
       {"process_resident_memory_bytes", "process_virtual_memory_bytes", "process_open_fds",
        "process_max_fds", "process_start_time_seconds", "process_threads"}) {
    add({name, "", "worker", ""}, MetricType::Gauge);
  }
  return metrics;
}

std::string LabelValueOf(const ClientMetric& series, const std::string& name) {
  const auto found = std::ranges::find(series.label, name, &ClientMetric::Label::name);
  return found == series.label.end() ? "" : found->value;
}

json EncodeNumber(double value) {
  return std::isfinite(value) ? json(value) : json(absl::StrCat(value));
}

json EncodeSeries(const RelayedMetric& metric, const ClientMetric& series) {
  json labels = json::array();
  for (const LabelInfo& label : metric.labels) labels.push_back(LabelValueOf(series, label.name));
  if (metric.type != MetricType::Histogram) {
    const bool is_counter = metric.type == MetricType::Counter;
    return json::array(
        {labels, EncodeNumber(is_counter ? series.counter.value : series.gauge.value)});
  }
  json counts = json::array();
  for (const auto& bucket : series.histogram.bucket) counts.push_back(bucket.cumulative_count);
  return json::array({labels, EncodeNumber(series.histogram.sample_sum), metric.bounds, counts});
}

std::optional<double> DecodeNumber(const json& encoded) {
  if (encoded.is_number()) return encoded.get<double>();
  double value = 0;
  if (encoded.is_string() && absl::SimpleAtod(encoded.get<std::string>(), &value)) return value;
  return std::nullopt;
}

// One line that Prometheus cannot parse would fail the whole scrape. The parsers of JSON and
// protobuf have already rejected invalid UTF-8.
bool IsSafeLabelValue(const std::string& value) {
  return value.size() <= kMaxRelayedLabelBytes && std::ranges::none_of(value, absl::ascii_iscntrl);
}

bool DecodeLabels(const RelayedMetric& metric, const json& values, ClientMetric& series) {
  if (!values.is_array() || values.size() != metric.labels.size()) return false;
  for (size_t i = 0; i < values.size(); ++i) {
    const auto* const value = values[i].get_ptr<const std::string*>();
    if (value == nullptr || !IsSafeLabelValue(*value)) return false;
    const std::vector<std::string>& known = metric.labels[i].values;
    if (!known.empty() && *value != "unknown" && std::ranges::count(known, *value) == 0)
      return false;
    series.label.push_back({metric.labels[i].name, *value});
  }
  return true;
}

bool DecodeBuckets(const std::vector<double>& bounds, const json& counts,
                   ClientMetric::Histogram& histogram) {
  if (!counts.is_array() || counts.size() != bounds.size() + 1) return false;
  for (size_t i = 0; i < counts.size(); ++i) {
    if (!counts[i].is_number_unsigned() || counts[i].get<uint64_t>() < histogram.sample_count)
      return false;
    histogram.sample_count = counts[i].get<uint64_t>();
    const double bound = i < bounds.size() ? bounds[i] : std::numeric_limits<double>::infinity();
    histogram.bucket.push_back({histogram.sample_count, bound});
  }
  return true;
}

std::optional<ClientMetric> DecodeSeries(const RelayedMetric& metric, const json& encoded) {
  const size_t fields = metric.type == MetricType::Histogram ? 4 : 2;
  if (!encoded.is_array() || encoded.size() != fields) return std::nullopt;
  ClientMetric series;
  const std::optional<double> value = DecodeNumber(encoded[1]);
  if (!value.has_value() || !DecodeLabels(metric, encoded[0], series)) return std::nullopt;
  if (metric.type == MetricType::Gauge) {
    series.gauge.value = absl::EndsWith(metric.name, "_info") ? 1 : *value;
    return series;
  }
  if (!std::isfinite(*value) || *value < 0) return std::nullopt;
  if (metric.type == MetricType::Counter) {
    series.counter.value = *value;
    return series;
  }
  series.histogram.sample_sum = *value;
  if (encoded[2] != json(metric.bounds)) return std::nullopt;
  if (!DecodeBuckets(metric.bounds, encoded[3], series.histogram)) return std::nullopt;
  return series;
}

// Gathers the series of many reports by metric, as the text formats require.
class ReportReader {
 public:
  void Read(const WorkerMetricsReport& report) {
    if (!IsSafeLabelValue(report.worker)) return;
    const json jobs = json::parse(report.encoded, nullptr, /*allow_exceptions=*/false);
    series_left_ = kMaxRelayedSeriesPerWorker;
    std::set<std::string> seen;
    for (const std::string& job : {std::string(), report.latest_job, report.previous_job}) {
      const auto found = jobs.find(job);
      if (!seen.insert(job).second || found == jobs.end() || !found->is_object()) continue;
      for (const auto& [name, list] : found->items()) ReadMetric(report.worker, job, name, list);
    }
  }

  std::vector<prometheus::MetricFamily> Finish() && {
    std::vector<prometheus::MetricFamily> families;
    for (auto& [name, series] : series_) {
      const RelayedMetric& metric = metrics_.at(name);
      families.push_back({absl::StrCat("gossipgrad_relayed_", name),
                          absl::StrCat("The workers' ", metric.name, ", as last reported."),
                          metric.type, std::move(series)});
    }
    return families;
  }

 private:
  void ReadMetric(const std::string& worker, const std::string& job, const std::string& name,
                  const json& list) {
    const auto found = metrics_.find(name);
    if (found == metrics_.end() || !list.is_array()) return;
    const RelayedMetric& metric = found->second;
    if (metric.of_job == job.empty()) return;
    // A histogram also has the bucket +Inf, a sum and a count.
    const size_t cost = metric.type == MetricType::Histogram ? metric.bounds.size() + 3 : 1;
    std::set<std::vector<ClientMetric::Label>> seen;
    for (const json& encoded : list) {
      if (cost > series_left_) return;
      std::optional<ClientMetric> series = DecodeSeries(metric, encoded);
      if (!series.has_value() || !seen.insert(series->label).second) continue;
      if (metric.of_job) series->label.push_back({"train_job", job});
      series->label.push_back({"worker", worker});
      series_[name].push_back(*std::move(series));
      series_left_ -= cost;
    }
  }

  const RelayedMetrics metrics_ = ListRelayedMetrics();
  std::map<std::string, std::vector<ClientMetric>> series_;
  size_t series_left_ = 0;  // The current report may add this many more.
};

}  // namespace

std::string EncodeMetricsReport(absl::Span<const prometheus::MetricFamily> families,
                                absl::string_view skipped_job) {
  const RelayedMetrics metrics = ListRelayedMetrics();
  json jobs = json::object();
  for (const prometheus::MetricFamily& family : families) {
    const auto found = metrics.find(NameInReport(family.name));
    if (found == metrics.end()) continue;
    for (const ClientMetric& series : family.metric) {
      const std::string job = LabelValueOf(series, "train_job");
      if (!job.empty() && job == skipped_job) continue;
      jobs[job][found->first].push_back(EncodeSeries(found->second, series));
    }
  }
  return jobs.dump(-1, ' ', /*ensure_ascii=*/false, json::error_handler_t::replace);
}

std::vector<prometheus::MetricFamily> RelayedFamilies(
    absl::Span<const WorkerMetricsReport> reports) {
  ReportReader reader;
  for (const WorkerMetricsReport& report : reports) reader.Read(report);
  return std::move(reader).Finish();
}

}  // namespace gg
