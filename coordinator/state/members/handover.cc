// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/handover.h"

#include <algorithm>
#include <string>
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
  return !job.newcomers.empty() || WithModel(job, -1).size() < Remaining(job, -1).size();
}

// Whether `rank` has the model, and too few of the others that are connected have it.
bool IsNeeded(const ClusterState& state, const Job& job, Rank rank) {
  if (!Trains(job.state) || std::ranges::count(WithModel(job, -1), rank) == 0) return false;
  const auto connected = std::ranges::count_if(WithModel(job, rank), [&](Rank other) {
    const auto worker = state.workers.find(job.members[other].worker.worker_id);
    return worker != state.workers.end() && worker->second.session != 0;
  });
  return static_cast<size_t>(connected) < LeastLeft(job.spec);
}

// Whether the job can do without `rank` soon: a worker joins or reconnects, or `rank` finishes.
bool IsWorthWaiting(const Job& job, Rank rank) {
  return HasJoiner(job) || WithModel(job, rank).size() >= LeastLeft(job.spec) ||
         job.members[rank].phase == MemberPhase::kFinishing;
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
  for (const auto& [id, worker] : state.workers) {
    if (!worker.departing.has_value() || worker.session == 0) continue;
    const Job* const job = FindJobById(state, worker.job_id);
    const Rank rank = job == nullptr ? -1 : RankOf(*job, id);
    const bool needed = job != nullptr && IsNeeded(state, *job, rank);
    if (needed && !HasJoiner(*job)) {
      for (const auto& [other_id, other] : state.workers) {
        Decision invited = Invite(state, *job, other, now);
        if (!invited.events.empty()) return invited;
      }
    }
    if (needed && IsWorthWaiting(*job, rank)) continue;
    Decision decision = Leave(state, worker, worker.departing->reason, now);
    Tell(state, id,
         command::Stop{.job_id = worker.departing->job_id,
                       .reason = worker.departing->reason,
                       .save = needed && DependsOnSavedModel(*job, rank)},
         &decision);
    return decision;
  }
  return {};
}

Decision DeclareReady(const ClusterState& state, absl::Time now) {
  Decision decision;
  for (const auto& [id, worker] : state.workers) {
    if (!worker.awaits_ready.has_value()) continue;
    const absl::Duration waited = now - *worker.awaits_ready;
    bool delayed = false;
    for (const auto& [number, job] : state.jobs) {
      delayed = delayed ||
                (waited < absl::Seconds(job.spec.workers.start_timeout_seconds) + kJoinTimeout &&
                 DelaysReadiness(state, job, worker));
    }
    if (delayed) continue;
    decision.events.emplace_back(event::WorkerReadied{id});
    Tell(state, id, command::Ready{}, &decision);
  }
  return decision;
}

}  // namespace gg
