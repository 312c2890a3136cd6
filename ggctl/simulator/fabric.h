// SPDX-License-Identifier: Apache-2.0
//
// The links of a cluster, and what messages and collectives cost on them. Links are full duplex, and
// the messages of one step or phase share each link equally. Times are in seconds.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_FABRIC_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_FABRIC_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "absl/status/statusor.h"
#include "core/ids.h"
#include "ggctl/simulator/cluster.h"

namespace gg::simulator {

// Bytes on the wire for `values` floats. The encoding is a valid one.
double EncodedBytes(const std::string& encoding, double topk_share, int64_t values);

struct Flow {
  Rank from = -1, to = -1;  // to = -1: nothing is sent
  double seconds_per_byte = 0;
  double latency = 0;
};

struct CollectiveCost {
  double busy = 0;                 // of the fullest link
  double latency = 0;              // more than that, if it runs alone
  double bytes = 0, messages = 0;  // sent by a worker, on average

  double seconds() const { return busy + latency; }
};

struct Collective {
  enum Op { kAllReduce, kReduceScatter, kAllGather } op = kAllReduce;
  int64_t values = 0;
  std::string algorithm = "auto";  // as exchange.collective
  std::string encoding = "fp32";
  // All groups of `members` ranks that are `stride` apart run it at once. 0: all workers.
  int members = 0, stride = 1;
};

class Fabric {
 public:
  Fabric(const NetworkSpec& network, int workers);

  int per_host() const { return per_host_; }  // workers
  int per_rack() const { return per_rack_; }

  // Fills in the rate and latency of flows that run at once.
  void Share(std::vector<Flow>& flows) const;

  // The factor on a message's time for a sender that takes `partners` partners in turn. An empirical
  // rule for TCP (bench/simulate/README.md).
  double SwitchFactor(int partners, bool paced) const;

  // From the moment when the last member starts, by the workers' own plans. kInvalidArgument: there
  // is no such plan.
  absl::StatusOr<CollectiveCost> Cost(const Collective& collective);

  // In groups of `members` consecutive ranks, each sends `bytes` to each other one.
  CollectiveCost AllToAll(int members, double bytes) const;

 private:
  class LinkLoad;

  struct Phase {
    double repeats = 1;
    double senders = 0;           // share of the workers
    double part = 0;              // of the vector, in one message
    double seconds_per_byte = 0;  // of a message
    double latency = 0;
  };

  double Latency(Rank from, Rank to) const;
  Phase RingPhase(const Collective& collective) const;
  absl::StatusOr<std::vector<Phase>> Phases(const Collective& collective) const;

  const NetworkSpec network_;
  const int workers_, per_host_, per_rack_;
  // Seconds per byte of a link that has one flow.
  const double inside_host_, host_link_, uplink_;
  // By op, algorithm, members and stride.
  std::map<std::tuple<int, std::string, int, int>, std::vector<Phase>> phases_;
};

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_FABRIC_H_
