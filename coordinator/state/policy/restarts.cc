// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/policy/restarts.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/recovery/checkpoints.h"

namespace gg {
namespace {

constexpr size_t kMaxPastRestarts = 10;
// A program can save in every start and still never advance, if it repeats an epoch.
constexpr int64_t kMaxEarlyFailures = 20;
constexpr absl::Duration kEarlyTime = absl::Minutes(10);
// Machines that return together should start together, which spares all but the first a join.
constexpr absl::Duration kWaitForAll = absl::Minutes(1);

RestartCause CauseOfRestart(const event::JobPutBack& restart) {
  if (restart.skips_save) return RestartCause::kSave;
  if (restart.lost) return RestartCause::kMachine;
  return restart.evicted ? RestartCause::kPlanned : RestartCause::kProgram;
}

// Other checkpoints may be on the disks of the very workers that are missing.
size_t LeastToResume(const JobSpec& spec) {
  const bool may_shrink =
      !spec.script.ddp && spec.checkpoint.upload && spec.workers.lost == "continue";
  return may_shrink ? std::min(LeastLeft(spec), LeastToStart(spec)) : LeastToStart(spec);
}

}  // namespace

absl::string_view Name(RestartCause cause) {
  constexpr absl::string_view kNames[] = {"planned", "machine", "program", "save"};
  return kNames[static_cast<size_t>(cause)];
}

RestartCause CauseOf(const WorkerLoss& loss) {
  if (loss.way == WorkerLoss::Way::kLeft) return RestartCause::kPlanned;
  return loss.way == WorkerLoss::Way::kLost ? RestartCause::kMachine : RestartCause::kProgram;
}

std::string ExhaustedLimit(const Job& job, RestartCause cause) {
  const int64_t allowed = job.spec.checkpoint.restarts;
  const bool is_failure = cause == RestartCause::kProgram;
  if (allowed == 0 || (is_failure && job.futile_restarts >= allowed))
    return absl::StrCat("spec.checkpoint.restarts allows ", allowed,
                        " restarts without a new checkpoint");
  if (is_failure && job.early_failures >= std::max(allowed, kMaxEarlyFailures)) {
    return absl::StrCat("the program has failed within ", absl::FormatDuration(kEarlyTime), " in ",
                        job.early_failures + 1,
                        " starts in a row; if it does advance, raise spec.checkpoint.restarts");
  }
  if (cause == RestartCause::kMachine &&
      job.futile_losses + 1 >= std::max(allowed + 1, kMaxFutileLosses)) {
    return absl::StrCat("the job has lost a machine in ", job.futile_losses + 1,
                        " starts in a row without a new checkpoint; check whether it runs them out "
                        "of memory (OOMKilled), or save more often");
  }
  return "";
}

bool MayRestart(const Job& job, RestartCause cause) {
  return (!job.spec.checkpoint.folder.empty() || job.spec.script.ddp) &&
         ExhaustedLimit(job, cause).empty();
}

size_t WorkersNeeded(const Job& job, absl::Time now) {
  const bool has_waited = !job.is_first_start() && now >= job.waits_since + kWaitForAll;
  return has_waited ? LeastToResume(job.spec) : LeastToStart(job.spec);
}

Decision Restart(const ClusterState& state, const Job& job, const RestartRequest& request,
                 absl::Time now) {
  const bool is_planned = request.cause == RestartCause::kPlanned;
  const bool is_failure = request.cause == RestartCause::kProgram;
  // A checkpoint without the culprit's replica is of use only where one replica stands for all.
  const bool saves =
      !job.spec.script.ddp && (is_planned || (!is_failure && job.spec.checkpoint.upload));
  const char* const how = job.spec.script.ddp ? "the job restarts all ranks"
                          : job.checkpoints.empty() && !is_planned
                              ? "the job restarts from the start"
                              : "the job restarts from its newest checkpoint";
  std::string reason = absl::StrCat(request.reason, "; ", how);
  if (!is_planned || request.culprit >= 0) {
    absl::StrAppend(&reason, " when it has ", CountWorkers(LeastToStart(job.spec)));
    if (const size_t least = LeastToResume(job.spec); least < LeastToStart(job.spec))
      absl::StrAppend(&reason, ", or ", least, " after ", absl::FormatDuration(kWaitForAll));
  }
  if (is_failure) {
    absl::StrAppend(&reason, " (", job.futile_restarts + 1, " of ", job.spec.checkpoint.restarts,
                    " restarts without a new checkpoint)");
  }
  Decision decision;
  decision.job_id = job.id;
  StopAll(state, job, reason, request.culprit, &decision, saves);
  decision.log.push_back(absl::StrCat(Describe(job), " PENDING: ", reason));
  decision.events.emplace_back(event::JobPutBack{
      .job_id = job.id,
      .time = now,
      .reason = reason,
      .worker_id = request.is_unfit ? job.members[request.culprit].worker.worker_id : "",
      .restarts = true,
      .unfit = request.is_unfit,
      .evicted = !is_failure,
      .lost = request.cause == RestartCause::kMachine,
      .skips_save = request.cause == RestartCause::kSave});
  return decision;
}

void CountRestart(const event::JobPutBack& restart, Job* job) {
  if (restart.time - job->training >= kEarlyTime) {
    job->early_failures = 0;
    // A long run is the only sign of progress of a program whose saves nobody sees.
    if (!HasVisibleSaves(*job)) job->futile_losses = 0;
  }
  ++job->restarts;
  job->last_restarts.push_back({restart.time, CauseOfRestart(restart), restart.reason});
  if (job->last_restarts.size() > kMaxPastRestarts) job->last_restarts.pop_front();
  if (restart.lost) ++job->futile_losses;
  if (restart.evicted) return;
  ++job->futile_restarts;
  if (job->spec.runs_script()) ++job->early_failures;
}

void CountProgress(Job* job) {
  job->futile_restarts = 0;
  job->futile_losses = 0;
}

}  // namespace gg
