// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/failure.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/final_model.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/policy/script_failures.h"
#include "coordinator/state/policy/worker_lost.h"
#include "coordinator/state/recovery/checkpoints.h"

namespace gg {
namespace {

// Codes that speak of a partner (ARCHITECTURE.md, Errors).
bool BlamesAnother(const Job& job, absl::StatusCode code) {
  return job.view_size > 1 &&
         (code == absl::StatusCode::kUnavailable || code == absl::StatusCode::kDeadlineExceeded);
}

// What is wrong with the job or its data, and so would be on any other worker. INTERNAL, unless the
// worker calls it its own fault: the training diverged.
// DATA_LOSS: a corrupt record, which the next owner of the shard would read too.
bool IsTheUsersToMend(absl::StatusCode code) {
  return code == absl::StatusCode::kInvalidArgument ||
         code == absl::StatusCode::kFailedPrecondition || code == absl::StatusCode::kNotFound ||
         code == absl::StatusCode::kUnimplemented || code == absl::StatusCode::kInternal ||
         code == absl::StatusCode::kDataLoss;
}

// What one machine may lack and others have: a folder that is not mounted there, room, rights.
bool IsTheMachines(absl::StatusCode code) {
  return code == absl::StatusCode::kNotFound || code == absl::StatusCode::kPermissionDenied ||
         code == absl::StatusCode::kResourceExhausted;
}

bool IsAbsent(const ClusterState& state, const JobMember& member) {
  const auto worker = state.workers.find(member.worker.worker_id);
  return worker != state.workers.end() && worker->second.session == 0;
}

Decision HandleFailure(const ClusterState& state, const Job& job, Rank rank,
                       const input::WorkerFailed& in, absl::Time now) {
  if (job.members[rank].finished.has_value()) return OnModelRefused(job, rank, in, now);
  const std::string message = absl::StrCat(absl::StatusCodeToString(in.code), ": ", in.message);
  const WorkerLoss loss = {rank, WorkerLoss::Way::kFailed, message, in.code};
  const bool newcomer = job.members[rank].joined != absl::InfiniteFuture();
  if (in.script_fault && !newcomer) return OnScriptFailed(state, job, loss, in.traceback, now);
  // A machine with a full disk is always idle, and would otherwise fail the whole queue.
  const bool waits_for_busy = in.worker_fault || in.code == absl::StatusCode::kResourceExhausted;
  if (job.state == JobState::kStarting && (in.worker_fault || IsTheMachines(in.code)) &&
      CountOtherFitWorkers(state, job, rank, waits_for_busy) >= LeastToStart(job.spec)) {
    return LoseWorker(state, job, loss, now);
  }
  // What a newcomer lacks the others have.
  if (!Trains(job.state) || (IsTheUsersToMend(in.code) && !in.worker_fault && !newcomer))
    return FailJob(state, job, loss, now);
  // Those who have finished are not who is missing.
  const bool is_last = CountRemaining(job, rank) == 0 && job.index.finished > 0;
  if (!BlamesAnother(job, in.code) || is_last) return LoseWorker(state, job, loss, now);
  Decision decision;
  decision.events.push_back(event::MemberComplained{job.id, {rank, now, in.code, message}});
  // Whom it means it does not say. Of the others one without a stream is the one.
  // All members of a large job may complain, so only the first complaint marks them.
  if (!IsLarge(job) || !job.complaint.has_value()) {
    for (const Rank other : Remaining(job, rank)) {
      decision.events.push_back(event::WorkerMissed{job.members[other].worker.worker_id, now});
    }
  }
  const JobMember& member = job.members[rank];
  Record(job,
         {now, true, "WorkerComplained",
          absl::StrCat(Describe(job, rank), " gave up", AtStep(member), ": ", message),
          member.worker.worker_id},
         &decision);
  return decision;
}

}  // namespace

Decision OnFailed(const ClusterState& state, const Job& job, Rank rank,
                  const input::WorkerFailed& in, absl::Time now) {
  Decision decision = HandleFailure(state, job, rank, in, now);
  // Such a worker exits after a fault of its own, and its replacement has the same name.
  if (job.members[rank].worker.exits_with_job) return decision;
  const auto drained = std::ranges::count_if(
      state.drained, [&](const auto& entry) { return state.workers.contains(entry.first); });
  // It would fail the next job too. But a fault that most workers have is hardly the machines'.
  if (!in.worker_fault || 2 * (drained + 1) > std::ssize(state.workers)) return decision;
  const std::string& id = in.from.worker_id;
  decision.events.emplace_back(event::WorkerDrained{id, now, "drained: " + in.message});
  Record(job,
         {now, true, "WorkerDrained",
          absl::StrCat("worker ", id,
                       " gets no more jobs: check its device, restart it, and run `ggctl drain ",
                       id, " --undo`"),
          id},
         &decision);
  return decision;
}

Decision FailUnexplained(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!job.complaint.has_value() || job.gathered.has_value() || IsFinal(job.state)) continue;
    const Complaint& complaint = *job.complaint;
    if (now - complaint.time <= state.options.lease) continue;
    // Whether one who is absent comes back is known soon.
    if (std::any_of(job.members.begin(), job.members.end(),
                    [&](const JobMember& member) { return IsAbsent(state, member); })) {
      continue;
    }
    if (Trains(job.state) && job.spec.workers.lost == "continue" && MayRestart(job)) {
      return Restart(state, job,
                     absl::StrCat(Describe(job, complaint.rank), " gave up: ", complaint.message),
                     complaint.rank, now);
    }
    return FailJob(state, job,
                   {complaint.rank, WorkerLoss::Way::kFailed, complaint.message, complaint.code},
                   now);
  }
  return {};
}

}  // namespace gg
