// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/failure.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/types/span.h"
#include "coordinator/state/lifecycle/final_model.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/policy/machine_health.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/policy/script_failures.h"
#include "coordinator/state/policy/worker_lost.h"
#include "coordinator/state/recovery/save_history.h"

namespace gg {
namespace {

// A supervisor signals a worker and its program one after the other.
constexpr absl::Duration kNoticeSkew = absl::Milliseconds(250);

bool IsAbsent(const ClusterState& state, const JobMember& member) {
  const auto worker = state.workers.find(member.worker.worker_id);
  return worker != state.workers.end() && worker->second.session == 0;
}

bool BlamesPeer(const Complaint& complaint) {
  return complaint.cause == FailureCause::kPeer || complaint.cause == FailureCause::kProgramPeer;
}

Decision Complain(const Job& job, const Complaint& complaint) {
  Decision decision;
  const bool replaces = job.spec.script.ddp && job.complaint.has_value() &&
                        BlamesPeer(*job.complaint) && !BlamesPeer(complaint);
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
  const bool awaits_cause = BlamesPeer(complaint) && CountRemaining(job, -1) > 0;
  const absl::Time since = complaint.time + (awaits_cause ? state.options.lease : kNoticeSkew);
  return std::ranges::all_of(job.members, [&](const JobMember& member) {
    const auto worker = state.workers.find(member.worker.worker_id);
    return member.finished.has_value() || worker == state.workers.end() ||
           (worker->second.session != 0 && worker->second.last_heartbeat > since);
  });
}

// A failure that is being judged.
struct FailureCase {
  const ClusterState& state;
  const Job& job;
  const Complaint& failure;
  absl::Time now;

  WorkerLoss loss() const {
    return {failure.rank, WorkerLoss::Way::kFailed, failure.message, failure.code};
  }
};

Decision EndTheJob(const FailureCase& c) {
  return FailJob(c.state, c.job, c.loss(), c.now);
}

Decision DropWorker(const FailureCase& c) {
  return LoseWorker(c.state, c.job, c.loss(), c.now);
}

Decision MoveIfEnough(const FailureCase& c, bool counts_busy) {
  const size_t others = CountOtherFitWorkers(c.state, c.job, c.failure.rank, counts_busy);
  return others >= LeastToStart(c.job.spec) ? DropWorker(c) : EndTheJob(c);
}

Decision MoveToIdle(const FailureCase& c) {
  return MoveIfEnough(c, HasBetterMachines(c.state, c.job, c.failure.rank));
}

// A machine with a full disk is always idle, and would otherwise fail the whole queue.
Decision MoveToAny(const FailureCase& c) {
  return MoveIfEnough(c, /*counts_busy=*/true);
}

Decision AwaitLoss(const FailureCase& c) {
  const Job& job = c.job;
  const Rank rank = c.failure.rank;
  // Those who have finished are not who is missing.
  const bool is_last = CountRemaining(job, rank) == 0 && job.index.finished > 0;
  if (job.view_size <= 1 || is_last) return DropWorker(c);
  Decision decision = Complain(job, c.failure);
  const JobMember& member = job.members[rank];
  Record(job,
         {c.now, true, "WorkerComplained",
          absl::StrCat(Describe(job, rank), " gave up", AtStep(member), ": ", c.failure.message),
          member.worker.worker_id},
         &decision);
  return decision;
}

Decision TakeEarlierSave(const FailureCase& c) {
  std::optional<Decision> skipped = SkipCorruptSave(c.state, c.job, c.loss(), c.now);
  return skipped.has_value() ? *std::move(skipped) : EndTheJob(c);
}

template <ScriptPolicy kPolicy>
Decision Script(const FailureCase& c) {
  return OnScriptFailed(c.state, c.job, c.loss(), c.failure, kPolicy, c.now);
}

using FailureAction = Decision (*)(const FailureCase&);
struct FailureRule {
  FailureCause cause;
  FailureAction preparing;
  FailureAction starting;
  FailureAction training;
};

// Built-in jobs and scripts can continue without a worker.
constexpr FailureRule kGossipRules[] = {
    {FailureCause::kOther, EndTheJob, DropWorker, DropWorker},
    {FailureCause::kJob, EndTheJob, EndTheJob, EndTheJob},
    {FailureCause::kMissingFile, MoveToIdle, EndTheJob, EndTheJob},
    {FailureCause::kDenied, MoveToIdle, DropWorker, DropWorker},
    {FailureCause::kNoRoom, MoveToAny, DropWorker, DropWorker},
    {FailureCause::kWorker, MoveToAny, DropWorker, DropWorker},
    {FailureCause::kPeer, EndTheJob, AwaitLoss, AwaitLoss},
    {FailureCause::kProgram, Script<MoveSetUp>, Script<ContinueScript>, Script<ContinueScript>},
};

// A DDP job restarts all ranks for any worker that it drops. It has waited for losses by now.
constexpr FailureRule kDdpRules[] = {
    {FailureCause::kOther, EndTheJob, DropWorker, DropWorker},
    {FailureCause::kJob, EndTheJob, EndTheJob, EndTheJob},
    {FailureCause::kMissingFile, MoveToIdle, EndTheJob, EndTheJob},
    {FailureCause::kDenied, MoveToIdle, DropWorker, DropWorker},
    {FailureCause::kNoRoom, MoveToAny, DropWorker, DropWorker},
    {FailureCause::kWorker, MoveToAny, DropWorker, DropWorker},
    {FailureCause::kPeer, EndTheJob, DropWorker, DropWorker},
    {FailureCause::kProgram, Script<MoveSetUp>, Script<RetryStart>, Script<RestartProgram>},
    {FailureCause::kProgramPeer, Script<MoveSetUp>, Script<RetryStart>, Script<RestartProgram>},
    {FailureCause::kSave, TakeEarlierSave, Script<RetryLoad>, EndTheJob},
};

FailureAction ActionFor(const Job& job, const Complaint& failure) {
  // What a joining worker lacks, the others have.
  if (job.members[failure.rank].joined != absl::InfiniteFuture()) return DropWorker;
  const auto rules = job.spec.script.ddp ? absl::MakeSpan(kDdpRules) : absl::MakeSpan(kGossipRules);
  const auto* const found = std::ranges::find(rules, failure.cause, &FailureRule::cause);
  const FailureRule& rule = found == rules.end() ? rules.front() : *found;
  if (!Trains(job.state)) return rule.preparing;
  return failure.phase == FailurePhase::kTraining ? rule.training : rule.starting;
}

Decision JudgeFailure(const ClusterState& state, const Job& job, const Complaint& failure,
                      absl::Time now) {
  Decision decision = ActionFor(job, failure)({state, job, failure, now});
  const bool is_innocent = (failure.cause == FailureCause::kPeer && job.view_size > 1) ||
                           (failure.cause == FailureCause::kSave && !Trains(job.state));
  if (!is_innocent)
    decision.events.emplace_back(
        event::FailureCharged{job.members[failure.rank].worker.worker_id, job.id});
  return decision;
}

Complaint ComplaintOf(Rank rank, const input::WorkerFailed& in, absl::Time now) {
  return {.rank = rank,
          .time = now,
          .code = in.code,
          .message = absl::StrCat(absl::StatusCodeToString(in.code), ": ", in.message),
          .cause = in.cause,
          .phase = in.phase,
          .traceback = in.traceback};
}

// Returns whether the loss of a machine may yet explain this failure of a DDP job.
bool MayBeExplained(const Job& job, const Complaint& failure) {
  if (!job.spec.script.ddp || job.spec.workers.lost != "continue") return false;
  if (Trains(job.state)) return failure.cause != FailureCause::kWorker;
  return failure.cause == FailureCause::kPeer && job.view_size > 1;
}

}  // namespace

Decision OnFailed(const ClusterState& state, const Job& job, Rank rank,
                  const input::WorkerFailed& in, absl::Time now) {
  const JobMember& member = job.members[rank];
  const bool has_finished = member.finished.has_value();
  const Complaint failure = ComplaintOf(rank, in, now);
  if (!has_finished && MayBeExplained(job, failure)) return Complain(job, failure);
  Decision decision =
      has_finished ? OnModelRefused(job, rank, in, now) : JudgeFailure(state, job, failure, now);
  // A worker that exits with its job also does so after its own fault, and its replacement has the
  // same name.
  if (failure.cause == FailureCause::kWorker && !member.worker.exits_with_job)
    Append(DrainBrokenWorker(state, job, in.from.worker_id, in.message, now), &decision);
  return decision;
}

Decision FailUnexplained(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!job.complaint.has_value() || job.gathered.has_value() || IsFinal(job.state)) continue;
    const Complaint& complaint = *job.complaint;
    if (job.spec.script.ddp) {
      if (!IsReadyToJudge(state, job, complaint)) continue;
      return JudgeFailure(state, job, complaint, now);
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
