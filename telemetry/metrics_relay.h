// SPDX-License-Identifier: Apache-2.0
//
// Carries a worker's series to the coordinator's /metrics. They appear there under names that begin
// with gossipgrad_relayed_, so no query counts a worker twice if Prometheus also scrapes it.
//
// A report is the JSON object {JOB: {NAME: [SERIES, ...]}}:
//   JOB     is the value of `train_job`, or "" for the series of the process.
//   NAME    is the metric's name without "gossipgrad_".
//   SERIES  is [LABELS, VALUE], or for a histogram [LABELS, SUM, BOUNDS, CUMULATIVE COUNTS].
//           LABELS lists the values in the catalogue's order. Non-finite numbers are strings.
//
// Errors: reports are untrusted, and may come from another release. The reader skips each series
// that is malformed, repeated, over a limit, unknown to the catalogue, or of another worker's job.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TELEMETRY_METRICS_RELAY_H_
#define GOSSIPGRAD_TELEMETRY_METRICS_RELAY_H_

#include <prometheus/metric_family.h>

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "core/metrics/worker_report.h"

namespace gg {

// Encodes a worker's series, except those of `skipped_job` if that is not empty.
std::string EncodeMetricsReport(absl::Span<const prometheus::MetricFamily> families,
                                absl::string_view skipped_job);

// Returns the valid series of the reports, which must come from different workers.
std::vector<prometheus::MetricFamily> RelayedFamilies(
    absl::Span<const WorkerMetricsReport> reports);

}  // namespace gg

#endif  // GOSSIPGRAD_TELEMETRY_METRICS_RELAY_H_
