// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/metrics/worker_reports.h"

#include <algorithm>
#include <utility>

namespace gg {

bool WorkerReports::Admit(uint64_t session, const ClusterState& state) {
  if (state.workers.size() > max_workers_) return false;
  MutexLock lock(&mu_);
  by_session_.try_emplace(session);
  return true;
}

std::vector<const Worker*> WorkerReports::Choose(const ClusterState& state) const {
  std::map<uint64_t, std::vector<const Worker*>> by_job_number;
  std::vector<const Worker*> idle;
  for (const auto& [id, worker] : state.workers) {
    const auto job = state.job_number.find(worker.job_id);
    (job == state.job_number.end() ? idle : by_job_number[job->second]).push_back(&worker);
  }
  std::vector<const Worker*> chosen;
  for (const auto& [number, workers] : by_job_number) {
    if (chosen.size() + workers.size() <= max_workers_)
      chosen.insert(chosen.end(), workers.begin(), workers.end());
  }
  // Idle workers keep their places, because each change gives Prometheus new series.
  for (const bool has_place : {true, false}) {
    for (const Worker* worker : idle) {
      if (chosen.size() < max_workers_ && by_session_.contains(worker->session) == has_place)
        chosen.push_back(worker);
    }
  }
  std::erase_if(chosen, [](const Worker* worker) { return worker->session == 0; });
  return chosen;
}

std::map<uint64_t, bool> WorkerReports::Select(const ClusterState& state) {
  MutexLock lock(&mu_);
  std::map<uint64_t, bool> changes;
  std::map<uint64_t, Entry> selected;
  for (const Worker* worker : Choose(state)) {
    if (auto known = by_session_.extract(worker->session)) {
      selected.insert(std::move(known));
    } else {
      changes[worker->session] = true;
    }
    WorkerMetricsReport& report = selected[worker->session].report;
    report.worker = worker->info.worker_id;
    const Job* const job = FindJobById(state, worker->job_id);
    if (job != nullptr && job->spec.name != report.latest_job)
      report.previous_job = std::exchange(report.latest_job, job->spec.name);
  }
  for (const auto& [session, entry] : by_session_) changes[session] = false;
  by_session_ = std::move(selected);
  return changes;
}

void WorkerReports::Put(uint64_t session, const std::string& encoded) {
  if (encoded.size() > kMaxMetricsReportBytes) return;
  MutexLock lock(&mu_);
  const auto found = by_session_.find(session);
  if (found == by_session_.end()) return;
  found->second.report.encoded = encoded;
  found->second.received = clock_.Now();
}

std::vector<WorkerMetricsReport> WorkerReports::Recent() const {
  const absl::Time oldest = clock_.Now() - kMaxMetricsReportAge;
  std::vector<WorkerMetricsReport> reports;
  MutexLock lock(&mu_);
  for (const auto& [session, entry] : by_session_) {
    if (entry.received >= oldest && !entry.report.worker.empty()) reports.push_back(entry.report);
  }
  return reports;
}

}  // namespace gg
