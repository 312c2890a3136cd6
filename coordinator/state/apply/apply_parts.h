// SPDX-License-Identifier: Apache-2.0
//
// What the parts of Apply() (event.h) have in common.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_PARTS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_PARTS_H_

#include <string>

#include "coordinator/state/cluster_state.h"

namespace gg {

// Null: there is none (any more).
Job* FindToChange(ClusterState* state, const std::string& job_id);
JobMember* FindMember(ClusterState* state, const std::string& job_id, Rank rank);
JobMember* FindMember(ClusterState* state, const std::string& job_id, const std::string& worker_id);

// After Job::members or Job::view_size has changed.
void IndexMembers(Job* job);
// Keeps Job::index right while the phase, reason, `joined` or `finished` of one member changes.
class MemberChange {
 public:
  MemberChange(Job* job, Rank rank);
  ~MemberChange();
  MemberChange(const MemberChange&) = delete;
  MemberChange& operator=(const MemberChange&) = delete;

 private:
  Job* job_;
  Rank rank_;
};
// Sets Job::shared, after the view has changed: to `decided`, unless the event is from the store.
void SetSharedView(const SharedView& decided, Job* job);

void AddNote(const ClusterOptions& options, JobNote note, Job* job);
// What is shown of a member that is gone, or whose job is over.
void SetEnd(const MemberEnd& end, JobMember* member);
// The worker is idle, if it was in this job. One without a stream is forgotten: its job alone had waited for it.
void FreeWorker(const std::string& job_id, const std::string& worker_id, ClusterState* state);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_APPLY_APPLY_PARTS_H_
