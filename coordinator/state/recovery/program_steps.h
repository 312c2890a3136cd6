// SPDX-License-Identifier: Apache-2.0
//
// Follows a DDP program's steps across its starts. Its workers count those of one start, and rank 0
// tells what the program has loaded. Until then, the newest checkpoint is assumed.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_PROGRAM_STEPS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_PROGRAM_STEPS_H_

#include "coordinator/state/decide.h"

namespace gg {

// Counts the steps that the restart has lost, and warns if it has loaded nothing.
Decision OnProgramOrigin(const Job& job, const input::WorkerOrigin& in, absl::Time now);

// These are for Apply. They also reset the job's count of restarts when it has advanced.
void BeginProgramStart(Job* job);
void SetProgramOrigin(const event::JobOrigin& origin, Job* job);
void CountProgramSave(const JobCheckpoint& checkpoint, Job* job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_PROGRAM_STEPS_H_
