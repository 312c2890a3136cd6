// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/apply/apply_parts.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

namespace gg {
namespace {

void Tally(Rank rank, int sign, Job* job) {
  MemberIndex& index = job->index;
  const JobMember& member = job->members[rank];
  index.in_phase[member.phase] += sign;
  if (IsRemaining(*job, rank)) index.remaining += sign;
  if (HasModel(*job, rank)) index.with_model += sign;
  if (member.finished.has_value()) index.finished += sign;
}

}  // namespace

void IndexMembers(Job* job) {
  MemberIndex index;
  index.former = std::move(job->index.former);
  index.ranks.reserve(job->members.size());
  job->index = std::move(index);
  for (Rank rank = 0; rank < static_cast<Rank>(job->members.size()); ++rank) {
    job->index.ranks.emplace(job->members[rank].worker.worker_id, rank);
    Tally(rank, 1, job);
  }
}

MemberChange::MemberChange(Job* job, Rank rank) : job_(job), rank_(rank) {
  Tally(rank_, -1, job_);
}

MemberChange::~MemberChange() {
  Tally(rank_, 1, job_);
}

void SetSharedView(const SharedView& decided, Job* job) {
  job->shared = decided;
  if (decided.view != nullptr) return;
  std::vector<const WorkerInfo*> members;
  members.reserve(static_cast<size_t>(job->view_size));
  for (Rank rank = 0; rank < job->view_size; ++rank) members.push_back(&job->members[rank].worker);
  job->shared = ShareView(job->view, members, job->tuning);
}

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
  auto& notes = job->notes;
  notes.push_back(std::move(note));
  while (notes.size() > options.notes_max) {
    // A flood of one kind, such as checkpoints that a slow disk skips, displaces only its own.
    const std::string reason = notes.back().reason;
    const bool floods = 2 * std::ranges::count(notes, reason, &JobNote::reason) > std::ssize(notes);
    notes.erase(floods ? std::ranges::find(notes, reason, &JobNote::reason) : notes.begin());
  }
  ++job->revision;
}

void SetEnd(const MemberEnd& end, JobMember* member) {
  member->phase = end.phase;
  member->reason = end.reason;
  member->progress = end.progress;
  member->transport = end.transport;
  member->device = end.device;
}

void FreeWorker(const std::string& job_id, const std::string& worker_id, ClusterState* state) {
  const auto worker = state->workers.find(worker_id);
  if (worker == state->workers.end() || worker->second.job_id != job_id) return;
  worker->second.job_id.clear();
  worker->second.due = absl::InfiniteFuture();
  if (worker->second.session == 0) state->workers.erase(worker);
}

}  // namespace gg
