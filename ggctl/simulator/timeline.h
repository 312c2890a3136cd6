// SPDX-License-Identifier: Apache-2.0
//
// The steps of all workers, event by event: a bucket is ready, leaves, arrives, is needed. Each event
// depends only on earlier ones of its step and the step before, so they are played in that order,
// without a queue. A step takes time in proportion to workers times buckets, and memory in
// proportion to workers. Times are in seconds.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_TIMELINE_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_TIMELINE_H_

#include <cstdint>
#include <functional>
#include <vector>

#include "ggctl/simulator/fabric.h"

namespace gg::simulator {

// The compute time of one round, which is one step or all the steps between two exchanges.
struct ComputeTimes {
  std::vector<double> mean;  // by rank
  double spread = 0;         // standard deviation over the mean; log-normal
  uint64_t seed = 0;
  int group = 1;       // so many consecutive ranks compute at the pace of their slowest
  double blocked = 0;  // added between the forward and the backward pass
};

// When a transfer may begin and when it is missed, as shares of a round's compute time. The default
// blocks between two rounds.
struct Window {
  double before_end = 0;   // it begins so long before its round ends
  double after_start = 0;  // the next round needs it after so long
};

struct CollectiveTransfer {
  Window window;
  CollectiveCost cost;
  bool follows = false;  // it also waits for all earlier transfers that do not follow
};

// Mean seconds per round. A collective begins when its last member is ready, and collectives use
// the links in the order given.
double PlayCollectives(const ComputeTimes& compute,
                       const std::vector<CollectiveTransfer>& transfers);

struct PartnerTransfer {
  Window window;
  double bytes = 0;
  double overhead = 0;  // seconds
};

struct PartnerPattern {
  // The flows of a round, with their rates: one for each rank in order, and then the same again for
  // each further partner.
  std::function<std::vector<Flow>(uint64_t round)> flows;
  int cycle = 1;       // rounds after which all distances have had their turn
  bool paced = false;  // a sender waits for the receiver's admission
};

// Mean seconds per round. Every flow carries all transfers, in the order given.
double PlayPartners(const ComputeTimes& compute, const PartnerPattern& pattern,
                    const std::vector<PartnerTransfer>& transfers);

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_TIMELINE_H_
