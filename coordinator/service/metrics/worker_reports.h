// SPDX-License-Identifier: Apache-2.0
//
// Selects the workers whose metrics the coordinator relays, and keeps the last report of each.
// Jobs are selected whole, the oldest first, because a sum over some of a job's workers would
// mislead. Idle workers get the remaining places. The other workers are told to send nothing.
// Errors: none. A report that is unwanted or too large is dropped.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_METRICS_WORKER_REPORTS_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_METRICS_WORKER_REPORTS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "coordinator/state/cluster_state.h"
#include "core/clock.h"
#include "core/metrics/worker_report.h"
#include "core/sync.h"

namespace gg {

// Prometheus dates a value by its scrape, so this must be short against the window of a rate().
inline constexpr absl::Duration kMetricsReportInterval = absl::Seconds(1);
// The values of a hung worker must not look current.
inline constexpr absl::Duration kMaxMetricsReportAge = absl::Seconds(15);

class WorkerReports {
 public:
  // `clock` must outlive this object.
  WorkerReports(size_t max_workers, Clock& clock) : max_workers_(max_workers), clock_(clock) {}

  // Selects a new session at once if all workers fit, and returns whether it did. That saves the
  // worker a second Registered message.
  bool Admit(uint64_t session, const ClusterState& state);
  // Selects again, and returns the sessions that must start (true) or stop (false) reporting.
  std::map<uint64_t, bool> Select(const ClusterState& state);

  void Put(uint64_t session, const std::string& encoded);
  // Returns the recent reports of the selected workers.
  std::vector<WorkerMetricsReport> Recent() const;

 private:
  struct Entry {
    WorkerMetricsReport report;  // It has no names until Select has seen the session.
    absl::Time received = absl::InfinitePast();
  };

  std::vector<const Worker*> Choose(const ClusterState& state) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const size_t max_workers_;
  Clock& clock_;
  mutable Mutex mu_;
  std::map<uint64_t, Entry> by_session_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_METRICS_WORKER_REPORTS_H_
