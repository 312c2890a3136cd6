// SPDX-License-Identifier: Apache-2.0
//
// One job of a whole simulated cluster, the true coordinator and the true workers, under faults drawn from a seed; and what must hold
// whatever they are.
//
// Thread-safety: RunUnderFaults is a function of its arguments, and may run on several threads at once.
#ifndef GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_JOB_H_
#define GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_JOB_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "core/spec/job_spec.h"

namespace gg {

struct FaultyRun {
  uint64_t seed = 1;
  int workers = 32;
  int faults = 8;
  double damaged_share = 0;  // of the messages between workers
  JobSpec spec;  // of a job for all of them; with checkpoints all workers end together once
  bool mixes_views = false;        // SimFabric::mixes_views
  bool claims_samples = false;     // SimFabric::claims_samples
  bool loses_checkpoints = false;  // a fault to be found: they do not outlast the workers
};

struct FaultyOutcome {
  std::vector<std::string> violations;  // none: all that must hold has held
  std::string story;                    // faults and views, a line each
  int finished = 0;                     // workers that came to the end
  int views = 0;
  int short_epochs = 0;   // SimLedger::Balance
  bool resumed = false;   // the job has gone on from a checkpoint
  absl::Duration lasted;  // virtual
};

// A small job that needs some ten seconds of virtual time.
JobSpec SmallJobForAll(int workers);

FaultyOutcome RunUnderFaults(const FaultyRun& run);

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_JOB_H_
