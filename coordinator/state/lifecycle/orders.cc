// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/orders.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"

namespace gg {

Decision Then(const Decision& first, Decision second) {
  second.events.insert(second.events.begin(), first.events.begin(), first.events.end());
  second.log.insert(second.log.begin(), first.log.begin(), first.log.end());
  second.commands.insert(second.commands.begin(), first.commands.begin(), first.commands.end());
  return second;
}

void Append(Decision next, Decision* batch) {
  std::ranges::move(next.events, std::back_inserter(batch->events));
  std::ranges::move(next.commands, std::back_inserter(batch->commands));
  std::ranges::move(next.log, std::back_inserter(batch->log));
  if (!next.job_id.empty()) batch->job_id = std::move(next.job_id);
}

bool AddToBatch(const ClusterState& state, Decision next, Decision* batch) {
  if (next.events.empty()) return true;
  const bool alone = !IsLarge(state) || std::ranges::any_of(next.events, IsDurable);
  if (!alone || batch->events.empty()) Append(std::move(next), batch);
  return !alone;
}

Decision Refusal(absl::Status status) {
  Decision decision;
  decision.status = std::move(status);
  return decision;
}

void Record(const Job& job, JobNote note, Decision* decision) {
  decision->log.push_back(absl::StrCat(Describe(job), ": ", note.message));
  decision->events.push_back(event::JobNoted{job.id, std::move(note)});
}

void Tell(const ClusterState& state, const std::string& worker_id, Command::Body order,
          Decision* decision) {
  const auto worker = state.workers.find(worker_id);
  if (worker == state.workers.end() || worker->second.session == 0) return;
  decision->commands.push_back({worker->second.session, worker_id, std::move(order)});
}

void StopAll(const ClusterState& state, const Job& job, const std::string& reason, Rank but_not,
             Decision* decision, bool saves) {
  saves =
      saves && Trains(job.state) && (job.spec.script.ddp || !job.spec.checkpoint.folder.empty());
  const auto stop = [&](const std::string& id) {
    const auto worker = state.workers.find(id);
    if (worker == state.workers.end() || worker->second.job_id != job.id) return;
    Tell(state, id, command::Stop{.job_id = job.id, .reason = reason, .save = saves}, decision);
  };
  for (Rank rank = 0; rank < static_cast<Rank>(job.members.size()); ++rank) {
    if (rank != but_not) stop(job.members[rank].worker.worker_id);
  }
  for (const auto& [id, newcomer] : job.newcomers) stop(id);
}

}  // namespace gg
