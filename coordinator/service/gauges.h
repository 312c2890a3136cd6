// SPDX-License-Identifier: Apache-2.0
//
// The coordinator's metrics, from its state and its decisions. What is said of a job is said of the
// newest job of its name and leaves with its record. Notably:
//   consensus_distance  the result's, once there is one. Until then the estimate of results.h from
//     the last distances that the workers measured to their partners.
//   straggler_score  the member's slowness. Only the 64 highest of a job have a series.
// Thread-safety: owned by the loop thread.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_GAUGES_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_GAUGES_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "coordinator/state/decide.h"
#include "core/metrics/sink.h"

namespace gg {

class Gauges {
 public:
  // `sink` must outlive this.
  explicit Gauges(MetricSink* sink) : sink_(sink) {}

  void Count(const Decision& decision);
  // At most once a second: everything that is a level.
  void Update(const ClusterState& state, int64_t store_bytes, absl::Time now);

 private:
  struct Shown {
    uint64_t number = 0;
    uint64_t revision = 0;
    std::set<std::string> scored;    // workers that have a straggler score
    std::set<std::string> machines;  // workers that have the series of SpeedUse::Machine
  };
  void UpdateJobs(const ClusterState& state, absl::Time now);
  void ShowJob(const Job& job);
  void ShowPace(const Job& job, std::set<std::string>* scored);
  void ShowSpeedUse(const Job& job, std::set<std::string>* machines);
  void ForgetJob(const std::string& name);
  void UpdateDemand(const ClusterState& state);
  void UpdateWorkers(const ClusterState& state, absl::Time now);

  MetricSink* const sink_;
  absl::Time updated_ = absl::InfinitePast();
  std::map<std::string, Shown> shown_;  // by name
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_GAUGES_H_
