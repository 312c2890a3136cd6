// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/failure.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/final_model.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/policy/machine_health.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/policy/script_failures.h"
#include "coordinator/state/policy/worker_lost.h"

namespace gg {
namespace {

// A supervisor signals a worker and its program one after the other.
constexpr absl::Duration kNoticeSkew = absl::Milliseconds(250);

// Codes that speak of a partner (ARCHITECTURE.md, Errors).
bool BlamesAnother(const Job& job, absl::StatusCode code) {
  return job.view_size > 1 && !job.spec.script.ddp &&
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

// These are gloo's and NCCL's words for another rank's end.
bool NamesLostPeer(const Complaint& complaint) {
  return absl::StrContains(complaint.message, " by peer") ||
         absl::StrContains(complaint.message, "remote process exited");
}

Decision Complain(const Job& job, const Complaint& complaint) {
  Decision decision;
  const bool replaces = job.spec.script.ddp && job.complaint.has_value() &&
                        NamesLostPeer(*job.complaint) && !NamesLostPeer(complaint);
  decision.events.emplace_back(event::MemberComplained{job.id, complaint, replaces});
  // Whom it means it does not say. Of the others one without a stream is the one.
  // All members of a large job may complain, so only the first complaint marks them.
  if (IsLarge(job) && job.complaint.has_value()) return decision;
  for (const Rank other : Remaining(job, complaint.rank))
    decision.events.emplace_back(
        event::WorkerMissed{job.members[other].worker.worker_id, complaint.time});
  return decision;
}

bool IsReadyToJudge(const ClusterState& state, const Job& job, const Complaint& complaint) {
  // The rank that was the cause may take a while to exit.
  const bool awaits_cause = NamesLostPeer(complaint) && CountRemaining(job, -1) > 0;
  const absl::Time since = complaint.time + (awaits_cause ? state.options.lease : kNoticeSkew);
  return std::ranges::all_of(job.members, [&](const JobMember& member) {
    const auto worker = state.workers.find(member.worker.worker_id);
    return member.finished.has_value() || worker == state.workers.end() ||
           (worker->second.session != 0 && worker->second.last_heartbeat > since);
  });
}

Decision HandleFailure(const ClusterState& state, const Job& job, const Complaint& in,
                       bool worker_fault, absl::Time now) {
  const Rank rank = in.rank;
  const WorkerLoss loss = {rank, WorkerLoss::Way::kFailed, in.message, in.code};
  const bool newcomer = job.members[rank].joined != absl::InfiniteFuture();
  if (in.script_fault && !newcomer) return OnScriptFailed(state, job, loss, in.traceback, now);
  // A machine with a full disk is always idle, and would otherwise fail the whole queue.
  const bool waits_for_busy =
      worker_fault || in.code == absl::StatusCode::kResourceExhausted ||
      (job.state == JobState::kStarting && HasBetterMachines(state, job, rank));
  if (job.state == JobState::kStarting && (worker_fault || IsTheMachines(in.code)) &&
      CountOtherFitWorkers(state, job, rank, waits_for_busy) >= LeastToStart(job.spec)) {
    return LoseWorker(state, job, loss, now);
  }
  // What a newcomer lacks the others have.
  if (!Trains(job.state) || (IsTheUsersToMend(in.code) && !worker_fault && !newcomer))
    return FailJob(state, job, loss, now);
  // Those who have finished are not who is missing.
  const bool is_last = CountRemaining(job, rank) == 0 && job.index.finished > 0;
  // A newcomer cannot tell a long evaluation from a hang, and the members do not need it.
  if (!BlamesAnother(job, in.code) || is_last || newcomer) return LoseWorker(state, job, loss, now);
  Decision decision = Complain(job, in);
  const JobMember& member = job.members[rank];
  Record(job,
         {now, true, "WorkerComplained",
          absl::StrCat(Describe(job, rank), " gave up", AtStep(member), ": ", in.message),
          member.worker.worker_id},
         &decision);
  return decision;
}

Decision JudgeFailure(const ClusterState& state, const Job& job, const Complaint& failure,
                      bool worker_fault, absl::Time now) {
  Decision decision = HandleFailure(state, job, failure, worker_fault, now);
  if (!BlamesAnother(job, failure.code))
    decision.events.emplace_back(
        event::FailureCharged{job.members[failure.rank].worker.worker_id, job.id});
  return decision;
}

}  // namespace

Decision OnFailed(const ClusterState& state, const Job& job, Rank rank,
                  const input::WorkerFailed& in, absl::Time now) {
  const JobMember& member = job.members[rank];
  const bool has_finished = member.finished.has_value();
  const Complaint failure{rank,
                          now,
                          in.code,
                          absl::StrCat(absl::StatusCodeToString(in.code), ": ", in.message),
                          in.script_fault,
                          in.traceback};
  if (job.spec.script.ddp && Trains(job.state) && job.spec.workers.lost == "continue" &&
      !in.worker_fault && !has_finished)
    return Complain(job, failure);
  Decision decision = has_finished ? OnModelRefused(job, rank, in, now)
                                   : JudgeFailure(state, job, failure, in.worker_fault, now);
  // A worker that exits with its job also does so after its own fault, and its replacement has the
  // same name.
  if (in.worker_fault && !member.worker.exits_with_job)
    Append(DrainBrokenWorker(state, job, in.from.worker_id, in.message, now), &decision);
  return decision;
}

Decision FailUnexplained(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!job.complaint.has_value() || job.gathered.has_value() || IsFinal(job.state)) continue;
    const Complaint& complaint = *job.complaint;
    if (job.spec.script.ddp) {
      if (!IsReadyToJudge(state, job, complaint)) continue;
      return JudgeFailure(state, job, complaint, /*worker_fault=*/false, now);
    }
    if (now - complaint.time <= state.options.lease) continue;
    // Whether one who is absent comes back is known soon.
    if (std::any_of(job.members.begin(), job.members.end(),
                    [&](const JobMember& member) { return IsAbsent(state, member); })) {
      continue;
    }
    if (Trains(job.state) && job.spec.workers.lost == "continue" && MayRestart(job)) {
      const std::string reason =
          absl::StrCat(Describe(job, complaint.rank), " gave up: ", complaint.message);
      return Restart(state, job, {RestartCause::kProgram, reason, complaint.rank}, now);
    }
    return FailJob(state, job,
                   {complaint.rank, WorkerLoss::Way::kFailed, complaint.message, complaint.code},
                   now);
  }
  return {};
}

}  // namespace gg
