// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/handover.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/membership.h"
#include "coordinator/state/members/newcomers.h"
#include "coordinator/state/policy/worker_lost.h"

namespace gg {
namespace {

// Beyond the job's start timeout: for the rendezvous and the copy of the model.
constexpr absl::Duration kJoinTimeout = absl::Minutes(2);

bool HasJoiner(const Job& job) {
  return !job.newcomers.empty() || CountWithModel(job, -1) < CountRemaining(job, -1);
}

size_t CountConnectedWithModel(const ClusterState& state, const Job& job) {
  return static_cast<size_t>(std::ranges::count_if(WithModel(job, -1), [&](Rank rank) {
    const auto worker = state.workers.find(job.members[rank].worker.worker_id);
    return worker != state.workers.end() && worker->second.session != 0;
  }));
}

Decision InviteAnyone(const ClusterState& state, const Job& job, absl::Time now) {
  std::vector<const Worker*> idle;
  for (const auto& [id, worker] : state.workers) {
    if (worker.job_id.empty()) idle.push_back(&worker);
  }
  return Invite(state, job, std::move(idle), now);
}

// Whether the job can do without `rank` soon: a worker joins or reconnects, or `rank` finishes.
bool IsWorthWaiting(const Job& job, Rank rank) {
  return HasJoiner(job) || CountWithModel(job, rank) >= LeastLeft(job.spec) ||
         job.members[rank].phase == MemberPhase::kFinishing || job.is_trained;
}

bool DelaysReadiness(const ClusterState& state, const Job& job, const Worker& worker) {
  const std::string& id = worker.info.worker_id;
  if (!Trains(job.state)) return false;
  if (worker.job_id == job.id) {
    const Rank rank = RankOf(job, id);
    return rank < 0 || job.members[rank].joined != absl::InfiniteFuture();
  }
  return HasLost(job, id) && (HasJoiner(job) || Fits(state, job, worker));
}

}  // namespace

Decision HandOver(const ClusterState& state, absl::Time now) {
  Decision batch;
  std::map<const Job*, size_t> connected;  // members with the model that `batch` does not let go
  const Job* without_joiner = nullptr;     // nobody can be invited to it
  for (const auto& [id, worker] : state.workers) {
    if (!worker.departing.has_value() || worker.session == 0) continue;
    if (IsDeliveringSave(state, worker)) continue;  // Its job waits for it while it is registered.
    const Job* const job = FindJobById(state, worker.job_id);
    if (job != nullptr && job->spec.script.ddp) {
      if (!AddToBatch(state, LeaveItsJob(state, worker, worker.departing->reason, now), &batch))
        break;
      continue;
    }
    const Rank rank = job == nullptr ? -1 : RankOf(*job, id);
    const bool has_model = job != nullptr && Trains(job->state) && HasModel(*job, rank);
    if (has_model && !connected.contains(job))
      connected[job] = CountConnectedWithModel(state, *job);
    const bool needed = has_model && connected[job] <= LeastLeft(job->spec);
    if (needed && !batch.events.empty()) continue;  // the next Tick sees who is left
    if (needed && !HasJoiner(*job) && job != without_joiner) {
      Decision invited = InviteAnyone(state, *job, now);
      if (!invited.events.empty()) return invited;
      without_joiner = job;
    }
    if (needed && IsWorthWaiting(*job, rank)) continue;
    Decision decision = Leave(state, worker, worker.departing->reason, now);
    Tell(state, id,
         command::Stop{.job_id = worker.departing->job_id,
                       .reason = worker.departing->reason,
                       .save = needed && DependsOnSavedModel(*job, rank)},
         &decision);
    if (!AddToBatch(state, std::move(decision), &batch)) break;
    if (has_model) --connected[job];
  }
  return batch;
}

Decision DeclareReady(const ClusterState& state, absl::Time now) {
  Decision decision;
  for (const auto& [id, worker] : state.workers) {
    if (!worker.awaits_ready.has_value()) continue;
    const absl::Duration waited = now - *worker.awaits_ready;
    bool delayed = false;
    for (const auto& [number, job] : state.jobs) {
      delayed = delayed || (waited < StartTimeout(job.spec, job.members.size()) + kJoinTimeout &&
                            DelaysReadiness(state, job, worker));
    }
    if (delayed) continue;
    decision.events.emplace_back(event::WorkerReadied{id});
    Tell(state, id, command::Ready{}, &decision);
  }
  return decision;
}

}  // namespace gg
