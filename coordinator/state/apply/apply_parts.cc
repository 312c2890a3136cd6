// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/apply/apply_parts.h"

#include <utility>

namespace gg {

Job* FindToChange(ClusterState* state, const std::string& id) {
  const auto number = state->job_number.find(id);
  return number == state->job_number.end() ? nullptr : &state->jobs.at(number->second);
}

JobMember* FindMember(ClusterState* state, const std::string& id, Rank rank) {
  Job* job = FindToChange(state, id);
  if (job == nullptr || rank < 0 || rank >= static_cast<Rank>(job->members.size())) return nullptr;
  return &job->members[rank];
}

JobMember* FindMember(ClusterState* state, const std::string& id, const std::string& worker_id) {
  Job* job = FindToChange(state, id);
  return job == nullptr ? nullptr : FindMember(state, id, RankOf(*job, worker_id));
}

void AddNote(const ClusterOptions& options, JobNote note, Job* job) {
  job->notes.push_back(std::move(note));
  while (job->notes.size() > options.notes_max) job->notes.pop_front();
  ++job->revision;
}

void SetEnd(const MemberEnd& end, JobMember* member) {
  member->phase = end.phase;
  member->reason = end.reason;
  member->progress = end.progress;
  member->transport = end.transport;
}

void FreeWorker(const std::string& job_id, const std::string& worker_id, ClusterState* state) {
  const auto worker = state->workers.find(worker_id);
  if (worker == state->workers.end() || worker->second.job_id != job_id) return;
  worker->second.job_id.clear();
  worker->second.due = absl::InfiniteFuture();
  if (worker->second.session == 0) state->workers.erase(worker);
}

}  // namespace gg
