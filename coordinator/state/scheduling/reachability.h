// SPDX-License-Identifier: Apache-2.0
//
// Workers on different machines try to connect to each other before a job takes them
// (coordinator/README.md#reachability).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_REACHABILITY_H_
#define GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_REACHABILITY_H_

#include <string>
#include <vector>
#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

inline constexpr char kWorkerUnreachable[] = "WorkerUnreachable";  // JobNote::reason

struct Screening {
  Decision decision;                     // probes and notes, which come before anything else
  bool waits = false;                    // for answers, without which the rest means nothing
  std::vector<const Worker*> reachable;  // in the given order
  std::string obstacle;  // why the first of the others is skipped; "" = there are none
  absl::Time since = absl::InfinitePast();  // when the last of them was first tried
};

// Chooses among `candidates` so that they and the job's members all reach each other.
Screening ScreenWorkers(const ClusterState& state, const Job& job,
                        std::vector<const Worker*> candidates, absl::Time now);

Decision OnProbed(const Worker& worker, const input::WorkerProbed& in);

// As core/reach.h takes it.
UnreachedWorker EndpointOf(const WorkerInfo& worker);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_SCHEDULING_REACHABILITY_H_
