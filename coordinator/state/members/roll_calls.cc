// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/roll_calls.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"

namespace gg {
namespace {

// Infinite: nobody has missed anybody in the present view.
absl::Time UnmetSince(const ClusterState& state, const Job& job) {
  absl::Time since = absl::InfiniteFuture();
  for (const JobMember& member : job.members) {
    const auto worker = state.workers.find(member.worker.worker_id);
    if (worker != state.workers.end() && worker->second.unmet_view == job.view)
      since = std::min(since, worker->second.unmet_since);
  }
  return since;
}

bool AreAllHeardAfter(const ClusterState& state, const Job& job, absl::Time time) {
  const std::vector<Rank> ranks = Remaining(job, -1);
  return !ranks.empty() && std::all_of(ranks.begin(), ranks.end(), [&](Rank rank) {
    const auto worker = state.workers.find(job.members[rank].worker.worker_id);
    // Who is due has no stream, or has come back without the job.
    return worker != state.workers.end() && worker->second.due == absl::InfiniteFuture() &&
           worker->second.last_heartbeat > time;
  });
}

}  // namespace

Decision OnUnmet(const ClusterState& state, const Job& job, Rank rank,
                 const input::WorkerIncident& in, absl::Time now) {
  Decision decision;
  if (in.about.view != job.view) return decision;
  decision.events.push_back(event::WorkerUnmet{in.from.worker_id, now, job.view});
  const bool known = IsLarge(job) ? job.digest.unmet_view == job.view
                                  : UnmetSince(state, job) != absl::InfiniteFuture();
  if (known) return decision;
  Record(job,
         {now, true, "CheckpointsSuspended",
          absl::StrCat(Describe(job, rank), " keeps training without checkpoints: ", in.detail),
          in.from.worker_id},
         &decision);
  return decision;
}

Decision RegroupUnmet(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (job.state != JobState::kRunning || IsUnsettled(job) || job.digest.unmet_view != job.view)
      continue;
    // What is read at first may have waited for a coordinator that stood still.
    if (!AreAllHeardAfter(state, job, UnmetSince(state, job) + state.options.heartbeat)) continue;
    Regrouping how;
    how.change = ViewChange::kRenewed;
    how.note = "Regrouped";
    how.message = "not all workers reached a checkpoint, but none was lost";
    return Regroup(state, job, how, now);
  }
  return {};
}

}  // namespace gg
