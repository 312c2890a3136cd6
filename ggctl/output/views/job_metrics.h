// SPDX-License-Identifier: Apache-2.0
//
// The numbers of a job over its training: from the history that the coordinator keeps, else from the epochs of a job that is over.
// Thread-safety: values and pure functions, but for ReadMetrics, which calls the coordinator.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_METRICS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_METRICS_H_

#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "ggctl/client/client.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

struct Metric {
  std::string name;         // column of csv, key of json
  std::string tag;          // in TensorBoard
  bool in_table = false;    // without being asked for
  std::string logged = {};  // the name by which a script logs it; "" = it does not
};

struct JobMetrics {
  std::string job;
  std::vector<Metric> metrics;
  struct Point {
    absl::Time time;
    uint64_t step = 0;           // of the slowest worker
    std::vector<double> values;  // one for each metric; NaN = not known
    uint64_t steps_run = 0;      // the step axis of curves (proto/json/steps_run.h)
  };
  std::vector<Point> points;  // oldest first
};

// Of the history where it has points, else one point for each epoch, whose time leaves out what evaluations took. What its points do not tell
// is not known. A script job has no test or sample ring metrics, but one for each logged number: by its name, or as "logged/NAME" if
// that is taken.
JobMetrics MetricsOf(const gossipgrad::v1::Job& job, const gossipgrad::v1::JobHistory& history);

// Of all metrics of the built-in engine.
std::vector<std::string> MetricNames();

// Errors are those of the calls.
absl::StatusOr<JobMetrics> ReadMetrics(JobClient* client, const std::string& job);

// Of metrics as MetricsOf made them it leaves those of `names`, in their order. kInvalidArgument: one is unknown, with a suggestion.
absl::Status KeepMetrics(const std::vector<std::string>& names, JobMetrics* metrics);

// With columns time and step first; what is not known is an empty cell.
std::string MetricsToCsv(const JobMetrics& metrics);
// {"apiVersion", "kind": "MetricList", "job", "items": [{time, step, ...}]}; what is not known is null.
nlohmann::ordered_json MetricsToJson(const JobMetrics& metrics);
// For format.h's Table. Columns without any number are left out.
std::vector<std::vector<std::string>> MetricsTable(const JobMetrics& metrics);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_METRICS_H_
