// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/job_workers.h"

#include <algorithm>
#include <set>
#include <string>

namespace gg {

using gossipgrad::v1::WorkerStatus;

size_t CountMembers(const gossipgrad::v1::Job& job) {
  return static_cast<size_t>(
      std::count_if(job.workers().begin(), job.workers().end(),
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

}  // namespace gg
