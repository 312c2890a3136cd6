// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/policy/script_failures.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/set_aside.h"
#include "coordinator/state/policy/machine_health.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/policy/worker_lost.h"
#include "coordinator/state/recovery/save_history.h"

namespace gg {
namespace {

constexpr absl::Duration kSameErrorTime = absl::Minutes(10);
constexpr int64_t kMaxWorkersWithOneError = 3;

// Returns whether a DDP program has just failed at its first start, before any step.
bool HasFailedAtFirstStart(const Job& job, absl::Time now) {
  return job.steps.kept == 0 && std::ranges::any_of(job.script_failures, [&](const auto& of) {
           return of.second.was_first_start && now - of.second.last <= kSameErrorTime;
         });
}

Decision EndWith(const ScriptFailure& f) {
  return FailJob(f.state, f.job, f.loss, f.now);
}

Decision LoseFailedWorker(const ScriptFailure& f) {
  return LoseWorker(f.state, f.job, f.loss, f.now);
}

Decision MoveAway(const ScriptFailure& f, RestartCause cause) {
  return Restart(f.state, f.job,
                 {cause, DescribeLoss(f.job, f.loss), f.loss.rank, /*is_unfit=*/true}, f.now);
}

bool MayMoveAway(const ScriptFailure& f, size_t workers) {
  return f.may_retry && MayRestart(f.job) &&
         CountOtherFitWorkers(f.state, f.job, f.loss.rank) >= workers;
}

// The saves of a program that reports no steps do not show that it advances.
bool SavesInVain(const ScriptFailure& f) {
  return f.is_repeated && f.job.steps.kept == 0 && !f.job.checkpoints.empty() &&
         HasFailedTooOften(f.job, f.job.members[f.loss.rank].worker.worker_id);
}

}  // namespace

Decision MoveSetUp(const ScriptFailure& failure) {
  const Job& job = failure.job;
  const Rank rank = failure.loss.rank;
  const bool has_idle = CountOtherFitWorkers(failure.state, job, rank) >= LeastToStart(job.spec);
  const bool moves =
      HasBetterMachines(failure.state, job, rank) || (has_idle && !failure.is_everywhere);
  return failure.may_retry && moves ? LoseFailedWorker(failure) : EndWith(failure);
}

Decision ContinueScript(const ScriptFailure& failure) {
  const Job& job = failure.job;
  const WorkerLoss& loss = failure.loss;
  if (failure.is_everywhere || !failure.may_retry) return EndWith(failure);
  const size_t left = CountWithModel(job, loss.rank);
  if (left > 0 && left + CountSetAside(failure.state, job) >= LeastLeft(job.spec))
    return LoseFailedWorker(failure);
  const bool is_stuck = failure.is_repeated && job.futile_restarts > 0;
  if (is_stuck || job.checkpoints.empty() || !MayRestart(job)) return EndWith(failure);
  return Restart(failure.state, job, {RestartCause::kProgram, DescribeLoss(job, loss), loss.rank},
                 failure.now);
}

Decision RetryStart(const ScriptFailure& failure) {
  const Job& job = failure.job;
  if (failure.may_retry && HasBetterMachines(failure.state, job, failure.loss.rank) &&
      MayRestart(job, RestartCause::kMachine))
    return MoveAway(failure, RestartCause::kMachine);
  if (SavesInVain(failure) || HasFailedAtFirstStart(job, failure.now)) return EndWith(failure);
  // One rank's failure makes all fail, so only a program that has never run is judged by that.
  const bool has_run = !job.is_first_start();
  if (MayMoveAway(failure, LeastToStart(job.spec)) && (has_run || !failure.is_everywhere))
    return MoveAway(failure, RestartCause::kProgram);
  return has_run ? LoseFailedWorker(failure) : EndWith(failure);
}

Decision RetryLoad(const ScriptFailure& failure) {
  if (!failure.may_retry) return RetryStart(failure);
  SaveVerdict verdict =
      JudgeRestoredSave(failure.state, failure.job, failure.loss, failure.error, failure.now);
  return verdict.restarts ? std::move(verdict.decision)
                          : Then(verdict.decision, RetryStart(failure));
}

Decision RestartProgram(const ScriptFailure& failure) {
  if (SavesInVain(failure)) return EndWith(failure);
  return MayMoveAway(failure, failure.job.members.size())
             ? MoveAway(failure, RestartCause::kProgram)
             : LoseFailedWorker(failure);
}

Decision OnScriptFailed(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                        const Complaint& complaint, ScriptPolicy policy, absl::Time now) {
  const std::string& id = job.members[loss.rank].worker.worker_id;
  ScriptFailure failure = {.state = state, .job = job, .loss = loss, .now = now, .error = loss.how};
  std::erase_if(failure.error, absl::ascii_isdigit);  // Ranks, steps and sizes differ by worker.
  int64_t workers = 1;                                // That have had this error.
  for (const auto& [other, earlier] : job.script_failures) {
    if (earlier.error != failure.error || now - earlier.last > kSameErrorTime) continue;
    failure.is_repeated = true;
    workers += other == id ? 0 : 1;
  }
  failure.is_everywhere =
      workers >= std::clamp<int64_t>(job.spec.workers.max, 2, kMaxWorkersWithOneError);
  failure.may_retry = job.spec.checkpoint.restarts > 0 && job.spec.workers.lost == "continue";

  const auto known = job.script_failures.find(id);
  const ScriptFailures failures = {
      .count = known == job.script_failures.end() ? 1 : known->second.count + 1,
      .last = now,
      .error = failure.error,
      .was_first_start = job.is_first_start() && complaint.phase != FailurePhase::kTraining};
  Decision decision;
  decision.events.emplace_back(event::ScriptFailed{job.id, id, failures, complaint.traceback});
  return Then(decision, policy(failure));
}

bool HasFailedTooOften(const Job& job, const std::string& worker_id) {
  const auto known = job.script_failures.find(worker_id);
  return known != job.script_failures.end() && known->second.count > job.spec.checkpoint.restarts;
}

}  // namespace gg
