// SPDX-License-Identifier: Apache-2.0
//
// Which checkpoints of a job there are. That is decided by its workers, who keep the newest ones by their numbers. What they tell of them
// may come late and in any order: of many at once, one worker after the other, when the coordinator was away, or when the job is over.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_KNOWN_CHECKPOINTS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_KNOWN_CHECKPOINTS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "coordinator/state/cluster_state.h"
#include "core/checkpoint_id.h"

namespace gg {

// What its name says; the oldest of all where that says nothing.
CheckpointId IdOf(const std::string& checkpoint);

// So many its workers keep.
size_t KeptCheckpoints(const JobSpec& spec);
// Puts it into the place of what was known of it, or of its number. Of `known`, oldest first, the newest `most` stay.
void Learn(const JobCheckpoint& checkpoint, size_t most, std::vector<JobCheckpoint>* known);

// Null when there is none.
const JobCheckpoint* FindCheckpoint(const ClusterState& state, const Job& job,
                                    const std::string& name);
// So many newer ones are whole that the workers have deleted it.
bool IsOutdated(const Job& job, const std::string& name);

// Whole ones and others, as they lie on the disks of the workers; oldest first.
std::vector<JobCheckpoint> KnownCheckpoints(const ClusterState& state, const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_KNOWN_CHECKPOINTS_H_
