// SPDX-License-Identifier: Apache-2.0
//
// Which of its uploaded saves a DDP program starts from (docs/stops.md#which-save-a-restart-takes).
// Only a start that loads a save proves it. One that opens the save and fails before its first step
// makes it a suspect, and after a second such start the next takes the save before. Nothing is
// deleted for that, and a job that holds a save never starts without one.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_SAVE_HISTORY_H_
#define GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_SAVE_HISTORY_H_

#include <map>
#include <optional>
#include <set>
#include <string>

#include "coordinator/state/decide.h"

namespace gg {

// Returns the saves, of the job and of the one that it resumes, that its workers must not see.
std::set<std::string> HiddenSaves(const ClusterState& state, const Job& job);
// Returns the save that the job's present start has restored, or "".
std::string RestoredSave(const ClusterState& state, const Job& job);
// Returns the saves that no rotation may delete.
std::set<std::string> NeededSaves(const ClusterState& state, const Job& job);
// Returns the same by id, for all jobs that have several uploads.
std::map<std::string, std::set<std::string>> NeededSavesByJob(const ClusterState& state);
// Returns the newest whole checkpoint that a restart could take, of any kind of job, or null.
const JobCheckpoint* LastKeptCheckpoint(const Job& job);

// Records that the present start has loaded `name`, or with "" that it needed none.
Decision OnSaveLoaded(const ClusterState& state, const Job& job, const std::string& name,
                      absl::Time now);

struct SaveVerdict {
  Decision decision;      // What the failure has shown about the saves.
  bool restarts = false;  // The decision also restarts the job.
};
// The program has opened its save, and has failed before its first step. `error` has no digits.
SaveVerdict JudgeRestoredSave(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                              const std::string& error, absl::Time now);
// Ends the job if its program starts at step 0 although the job holds a save. `origin.checkpoint`
// names the save that the program has found, if that has files which could hold weights.
std::optional<Decision> RefuseStartFromZero(const ClusterState& state, const Job& job,
                                            const input::WorkerOrigin& origin, absl::Time now);
// Returns whether the job has ended so. What its last start saves must not become its newest save.
bool HasRefusedStartFromZero(const Job& job);
// A worker cannot restore the save. Returns nothing unless the job has an earlier one.
std::optional<Decision> SkipCorruptSave(const ClusterState& state, const Job& job,
                                        const WorkerLoss& loss, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_RECOVERY_SAVE_HISTORY_H_
