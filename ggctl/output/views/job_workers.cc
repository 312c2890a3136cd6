// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_workers.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "ggctl/output/format.h"
#include "proto/json/brief_job.h"
#include "proto/json/worker_selection.h"

namespace gg {

using gossipgrad::v1::WorkerStatus;

size_t CountMembers(const gossipgrad::v1::Job& job) {
  return OmittedMembers(job) + static_cast<size_t>(std::count_if(
                                   job.workers().begin(), job.workers().end(),
                                   [](const WorkerStatus& worker) { return worker.rank() >= 0; }));
}

std::vector<const WorkerStatus*> LostWorkers(const gossipgrad::v1::Job& job) {
  std::set<std::string> known;
  for (const WorkerStatus& worker : job.workers()) {
    if (worker.rank() >= 0) known.insert(worker.worker_id());
  }
  std::vector<const WorkerStatus*> lost;
  for (const WorkerStatus& worker : job.workers()) {
    if (worker.rank() < 0 && known.insert(worker.worker_id()).second) lost.push_back(&worker);
  }
  return lost;
}

std::vector<WorkerStatus> WorstWorkers(const std::vector<WorkerStatus>& workers, size_t limit) {
  std::vector<WorkerRow> rows;
  rows.reserve(workers.size());
  for (const WorkerStatus& worker : workers) rows.push_back(ToWorkerRow(worker));
  std::vector<WorkerStatus> worst;
  for (const size_t place :
       SelectWorkers(rows, WorstWorkersQuery(limit), WorkerListOrder::kAsGiven, nullptr)) {
    worst.push_back(workers[place]);
  }
  return worst;
}

std::string ShownWorkersText(const std::vector<WorkerStatus>& all, size_t shown) {
  std::map<std::string, double> states;
  for (const WorkerStatus& worker : all) ++states[worker.state()];
  const auto count = [](std::string* out, const auto& state) {
    absl::StrAppend(out, Thousands(state.second), " ", Printable(state.first));
  };
  return absl::StrCat(Thousands(static_cast<double>(all.size())), " workers (",
                      absl::StrJoin(states, ", ", count), "); showing ", shown,
                      ", unhealthy and slowest first");
}

std::string KeepWorstWorkers(gossipgrad::v1::Job* job) {
  constexpr size_t kMaxFormer = 5;
  const size_t members = CountMembers(*job);
  if (members <= kMaxWorkersInFull) return "";
  const std::vector<WorkerStatus> all(job->workers().begin(), job->workers().end());
  job->clear_workers();
  for (const WorkerStatus& worker : WorstWorkers(all, kWorstWorkersShown))
    *job->add_workers() = worker;
  for (size_t i = std::max(members, all.size() - kMaxFormer); i < all.size(); ++i)
    *job->add_workers() = all[i];
  return ShownWorkersText(all, static_cast<size_t>(job->workers_size()));
}

}  // namespace gg
