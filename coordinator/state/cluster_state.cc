// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/cluster_state.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace gg {

bool IsSuspect(const ClusterState& state, const Worker& worker, absl::Time now) {
  return worker.session == 0 || now - worker.last_heartbeat > 1.5 * state.options.heartbeat;
}

std::vector<const Worker*> RemainingWorkers(const ClusterState& state, const Job& job) {
  std::vector<const Worker*> workers;
  for (const Rank rank : Remaining(job, -1)) {
    const auto worker = state.workers.find(job.members[rank].worker.worker_id);
    if (worker != state.workers.end()) workers.push_back(&worker->second);
  }
  return workers;
}

const Job* FindJobById(const ClusterState& state, absl::string_view id) {
  const auto number = state.job_number.find(std::string(id));
  if (number == state.job_number.end()) return nullptr;
  return &state.jobs.at(number->second);
}

bool IsDeliveringSave(const ClusterState& state, const Worker& worker) {
  const Job* const job = worker.job_id.empty() ? FindJobById(state, worker.held_job) : nullptr;
  return job != nullptr && job->spec.script.ddp && job->state != JobState::kSucceeded;
}

std::vector<std::string> DeliveringWorkers(const ClusterState& state, const Job& job) {
  std::vector<std::string> ids;
  if (HoldsWorkers(job.state) || job.state == JobState::kSucceeded) return ids;
  const auto add = [&](const WorkerInfo& info) {
    const auto worker = state.workers.find(info.worker_id);
    if (worker != state.workers.end() && worker->second.held_job == job.id)
      ids.push_back(info.worker_id);
  };
  for (const JobMember& member : job.members) add(member.worker);
  if (job.members.empty()) std::ranges::for_each(job.former, add);
  return ids;
}

const Job* FindJob(const ClusterState& state, absl::string_view name_or_id) {
  if (const Job* job = FindJobById(state, name_or_id)) return job;
  for (auto it = state.jobs.rbegin(); it != state.jobs.rend(); ++it) {
    if (it->second.spec.name == name_or_id) return &it->second;
  }
  return nullptr;
}

absl::Status NoSuchJob(absl::string_view name_or_id) {
  return absl::NotFoundError(absl::StrCat("no job has the name or id ", name_or_id));
}

bool IsProgressDue(const ClusterState& state, const Job& job, absl::Time now) {
  // Judging and adding up the reports takes a bounded share of the time.
  const absl::Duration for_size =
      absl::Microseconds(100) * (IsLarge(job) ? std::ssize(job.members) : 0);
  return job.progress_due && !IsFinal(job.state) &&
         now - job.progress.last_updated >= std::max(state.options.progress_interval, for_size);
}

}  // namespace gg
