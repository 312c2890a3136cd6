// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/policy/script_failures.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/policy/machine_health.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/policy/worker_lost.h"

namespace gg {
namespace {

constexpr absl::Duration kSameErrorTime = absl::Minutes(10);
constexpr int64_t kMaxWorkersWithOneError = 3;

// Returns whether a DDP program has just failed at its first start, before any step.
bool HasFailedAtFirstStart(const Job& job, absl::Time now) {
  return job.steps.kept == 0 && std::ranges::any_of(job.script_failures, [&](const auto& of) {
           return of.second.code == absl::StatusCode::kFailedPrecondition &&
                  now - of.second.last <= kSameErrorTime;
         });
}

Decision AfterScriptFailure(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                            const std::string& error, absl::Time now) {
  const std::string& id = job.members[loss.rank].worker.worker_id;
  int64_t workers = 1;  // That have had this error.
  bool is_repeated = false;
  for (const auto& [other, failures] : job.script_failures) {
    if (failures.error != error || now - failures.last > kSameErrorTime) continue;
    is_repeated = true;
    workers += other == id ? 0 : 1;
  }
  const bool is_everywhere =
      workers >= std::clamp<int64_t>(job.spec.workers.max, 2, kMaxWorkersWithOneError);
  const bool may_retry = job.spec.checkpoint.restarts > 0 && job.spec.workers.lost == "continue";
  const size_t others = CountOtherFitWorkers(state, job, loss.rank);
  const auto move_away = [&](RestartCause cause) {
    return Restart(state, job, {cause, DescribeLoss(job, loss), loss.rank, /*is_unfit=*/true}, now);
  };
  if (may_retry && job.members[loss.rank].progress.step == 0 &&
      HasBetterMachines(state, job, loss.rank)) {
    if (!Trains(job.state)) return LoseWorker(state, job, loss, now);
    if (MayRestart(job, RestartCause::kMachine) && job.spec.script.ddp)
      return move_away(RestartCause::kMachine);
  }
  if (job.spec.script.ddp && Trains(job.state)) {
    // The saves of a program that reports no steps do not show that it advances.
    if (is_repeated && job.steps.kept == 0 && !job.checkpoints.empty() &&
        HasFailedTooOften(job, id))
      return FailJob(state, job, loss, now);
    if (job.members[loss.rank].progress.step == 0 && HasFailedAtFirstStart(job, now))
      return FailJob(state, job, loss, now);
    // One rank's failure makes all fail, so only a program that has never taken a step is judged.
    const bool has_trained = loss.code == absl::StatusCode::kUnknown;
    const bool may_shrink = job.members[loss.rank].progress.step == 0;
    const bool has_spare = others >= (may_shrink ? LeastToStart(job.spec) : job.members.size());
    if (may_retry && MayRestart(job) && has_spare && (has_trained || !is_everywhere))
      return move_away(RestartCause::kProgram);
    return has_trained ? LoseWorker(state, job, loss, now) : FailJob(state, job, loss, now);
  }
  if (is_everywhere || !may_retry) return FailJob(state, job, loss, now);
  if (!Trains(job.state))
    return others >= LeastToStart(job.spec) ? LoseWorker(state, job, loss, now)
                                            : FailJob(state, job, loss, now);
  if (CountWithModel(job, loss.rank) >= LeastLeft(job.spec))
    return LoseWorker(state, job, loss, now);
  const bool is_stuck = is_repeated && job.futile_restarts > 0;
  if (is_stuck || job.checkpoints.empty() || !MayRestart(job))
    return FailJob(state, job, loss, now);
  return Restart(state, job, {RestartCause::kProgram, DescribeLoss(job, loss), loss.rank}, now);
}

}  // namespace

Decision OnScriptFailed(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                        const std::string& traceback, absl::Time now) {
  const std::string& id = job.members[loss.rank].worker.worker_id;
  const auto known = job.script_failures.find(id);
  ScriptFailures failures{known == job.script_failures.end() ? 1 : known->second.count + 1, now,
                          loss.how, loss.code};
  std::erase_if(failures.error, absl::ascii_isdigit);  // Ranks, steps and sizes differ by worker.
  Decision decision;
  decision.events.emplace_back(event::ScriptFailed{job.id, id, failures, traceback});
  return Then(decision, AfterScriptFailure(state, job, loss, failures.error, now));
}

bool HasFailedTooOften(const Job& job, const std::string& worker_id) {
  const auto known = job.script_failures.find(worker_id);
  return known != job.script_failures.end() && known->second.count > job.spec.checkpoint.restarts;
}

}  // namespace gg
