// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/policy/machine_health.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "core/first_names.h"

namespace gg {
namespace {

constexpr size_t kMaxFailedJobs = 3;

bool HasCleanRecord(const Worker& worker) {
  return worker.has_succeeded && worker.failed_jobs.empty();
}

bool RunsWithout(const Job& job, const std::string& worker_id) {
  const auto has_stepped = [](const JobMember& member) { return member.progress.step > 0; };
  return RankOf(job, worker_id) < 0 &&
         (job.state == JobState::kSucceeded ||
          (Trains(job.state) && std::ranges::any_of(job.members, has_stepped)));
}

}  // namespace

bool HasBetterMachines(const ClusterState& state, const Job& job, Rank rank) {
  const WorkerInfo& suspect = job.members[rank].worker;
  const auto known = state.workers.find(suspect.worker_id);
  if (known == state.workers.end() || HasCleanRecord(known->second) ||
      job.unfit.contains(suspect.worker_id))
    return false;
  const auto is_better = [&](const auto& entry) {
    const auto& [id, worker] = entry;
    const Job* const other = worker.job_id == job.id ? nullptr : FindJobById(state, worker.job_id);
    const bool works = HasCleanRecord(worker) || (other != nullptr && Trains(other->state));
    return works && worker.info.transport == suspect.transport && MayRun(worker.info, job.spec) &&
           !state.drained.contains(id) && !job.unfit.contains(id);
  };
  return static_cast<size_t>(std::ranges::count_if(state.workers, is_better)) >=
         LeastToStart(job.spec);
}

Decision DrainBrokenWorker(const ClusterState& state, const Job& job, const std::string& worker_id,
                           const std::string& why, absl::Time now) {
  Decision decision;
  const auto drained = std::ranges::count_if(
      state.drained, [&](const auto& entry) { return state.workers.contains(entry.first); });
  if (2 * (drained + 1) > std::ssize(state.workers)) return decision;
  decision.events.emplace_back(event::WorkerDrained{worker_id, now, "drained: " + why});
  Record(job,
         {now, true, "WorkerDrained",
          absl::StrCat("worker ", worker_id,
                       " gets no more jobs: check its device, restart it, and run `ggctl drain ",
                       worker_id, " --undo`"),
          worker_id},
         &decision);
  return decision;
}

Decision DrainFailingWorker(const ClusterState& state, absl::Time now) {
  for (const auto& [id, worker] : state.workers) {
    if (worker.failed_jobs.size() < kMaxFailedJobs || !worker.job_id.empty() ||
        state.drained.contains(id))
      continue;
    std::vector<std::string> names;
    const Job* newest = nullptr;
    for (const std::string& job_id : worker.failed_jobs) {
      const Job* const job = FindJobById(state, job_id);
      if (job == nullptr || !RunsWithout(*job, id)) continue;
      names.push_back(job->spec.name);
      if (newest == nullptr || job->number > newest->number) newest = job;
    }
    if (newest == nullptr || names.size() < kMaxFailedJobs) continue;
    const std::string why =
        absl::StrCat("jobs failed on it and ran elsewhere: ", FirstNames(names, kMaxFailedJobs));
    return DrainBrokenWorker(state, *newest, id, why, now);
  }
  return {};
}

}  // namespace gg
