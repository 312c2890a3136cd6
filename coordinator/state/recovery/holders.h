// SPDX-License-Identifier: Apache-2.0
//
// Brings a waiting job together with its newest checkpoint. Workers are asked what they have, since
// neither a name nor a host says which disks they see (docs/checkpoints.md#where-a-job-resumes).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_HOLDERS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_HOLDERS_H_

#include <string>
#include <vector>
#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

struct HolderSearch {
  Decision decision;    // questions and notes, which come before anything else
  std::string awaited;  // why the job does not start yet; "" = it may
};

// The job could start on `idle`. If that is more than it takes, holders move to the front.
HolderSearch SeekHolders(const ClusterState& state, const Job& job,
                         std::vector<const Worker*>& idle, absl::Time now);

Decision OnCheckpointFound(const ClusterState& state, const Worker& worker,
                           const input::WorkerFoundCheckpoint& in, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_HOLDERS_H_
