// SPDX-License-Identifier: Apache-2.0
//
// A cluster and the training on it, as a cluster file describes them (docs/simulate.md).
// Times are in seconds and bandwidths in bytes per second, in each direction.
// Thread-safety: values.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_CLUSTER_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_CLUSTER_H_

#include <cstdint>
#include <string>

#include "core/spec/job_spec.h"
#include "ggctl/simulator/model_profile.h"

namespace gg::simulator {

inline constexpr int kMaxSimulatedWorkers = 1 << 20;

// Ranks fill the hosts in order, and hosts fill the racks.
struct NetworkSpec {
  int64_t workers_per_host = 1;
  int64_t hosts_per_rack = 0;  // 0: one rack
  double bandwidth = 0;        // of a host's link, shared by its workers
  double latency = 0;          // one way, between two hosts of a rack
  double goodput = 0.95;       // share of the bandwidth between hosts that carries payload
  double message_overhead = 0;
  // Extra time, as a share, of messages to ever new partners: with pacing, and without.
  double switch_cost = 0, collision_cost = 0;
  double host_bandwidth = 10e9;  // of one worker to others on its host
  double host_latency = 10e-6;
  double uplink_bandwidth = 0;  // of a rack, shared by its hosts; 0: no limit
  double uplink_latency = 0;    // added between racks
};

struct FailureSpec {
  double host_mtbf = 0;  // 0: no failures
  double detection = 3;  // the default lease
  double regroup = 1;
  double checkpoint_interval = 600;
};

struct Cluster {
  std::string name;
  int64_t workers = 64;
  NetworkSpec network;

  ModelProfile model;
  int64_t batch_size = 32;   // of a worker
  int64_t global_batch = 0;  // above 0: divided among the workers, in place of batch_size
  double sample_seconds = 0;
  double spread = 0;  // standard deviation of a step's compute time, over its mean

  int64_t straggler_count = 0;
  double straggler_share = 0;
  double straggler_slowdown = 2;

  FailureSpec failures;
  ExchangeSpec exchange;
};

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_CLUSTER_H_
