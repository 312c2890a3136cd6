// SPDX-License-Identifier: Apache-2.0
//
// A worker's metrics as the coordinator holds them, between the control stream and /metrics.
// Thread-safety: a value.
#ifndef GOSSIPGRAD_CORE_METRICS_WORKER_REPORT_H_
#define GOSSIPGRAD_CORE_METRICS_WORKER_REPORT_H_

#include <cstddef>
#include <string>

namespace gg {

inline constexpr size_t kMaxMetricsReportBytes = size_t{32} << 10;
// This is enough for a worker's current job and the retained series of its previous one.
inline constexpr size_t kMaxRelayedSeriesPerWorker = 400;
inline constexpr int kDefaultRelayedWorkers = 256;

struct WorkerMetricsReport {
  // The coordinator knows these names itself. A job's name is empty if there was no such job.
  std::string worker;
  std::string latest_job;
  std::string previous_job;
  // The worker sent these bytes, and nothing has checked them (telemetry/metrics_relay.h).
  std::string encoded;
};

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_METRICS_WORKER_REPORT_H_
