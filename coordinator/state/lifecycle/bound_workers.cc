// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/bound_workers.h"

#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/lifecycle/orders.h"

namespace gg {
namespace {

constexpr absl::Duration kSubmissionTimeout = absl::Minutes(10);
constexpr absl::Duration kMinAbandonedTime = absl::Hours(24);

command::Stop OutcomeOf(const Job& job) {
  command::Stop stop{
      .job_id = job.id, .reason = job.reason, .outcome = static_cast<int>(job.state)};
  if (job.result.has_value() && !job.spec.runs_script() && job.result->test_accuracy >= 0)
    absl::StrAppendFormat(&stop.reason, "; test accuracy %.2f%%", 100 * job.result->test_accuracy);
  // The last note of a failed job names the worker that is to blame.
  if (job.state == JobState::kFailed && job.notes.back().worker_id == job.traceback_worker)
    stop.traceback = job.traceback;
  return stop;
}

}  // namespace

Decision ReleaseBoundWorkers(const ClusterState& state, absl::Time now) {
  Decision decision;
  std::map<absl::string_view, const Job*> newest;  // By name; filled only if a worker needs it.
  for (const auto& [id, worker] : state.workers) {
    if (!worker.info.exits_with_job || !worker.job_id.empty()) continue;
    if (newest.empty()) {
      for (const auto& [number, job] : state.jobs) newest[job.spec.name] = &job;
    }
    const Job* const job = newest[worker.info.bound_job];
    if (const Job* const held = FindJobById(state, worker.held_job);
        held != nullptr && IsFinal(held->state)) {
      if (held == job && IsDeliveringSave(state, worker)) continue;
      Tell(state, id, OutcomeOf(*held), &decision);
    } else if (job != nullptr && IsFinal(job->state)) {
      Tell(state, id, OutcomeOf(*job), &decision);
    } else if (job == nullptr && now >= worker.last_report + kSubmissionTimeout) {
      const std::string reason = absl::StrCat("no job of this name was submitted within ",
                                              absl::FormatDuration(kSubmissionTimeout));
      Tell(state, id, command::Stop{.job_id = "", .reason = reason, .outcome = 0}, &decision);
    } else {
      continue;
    }
    decision.events.emplace_back(event::WorkerLeft{id});
  }
  return decision;
}

Decision ExpireAbandonedJob(const ClusterState& state, absl::Time now) {
  const absl::Duration limit = std::max(state.options.finished_ttl, kMinAbandonedTime);
  for (const auto& [number, job] : state.jobs) {
    if (job.state != JobState::kPending || !job.spec.workers.dedicated ||
        now < std::max(job.waits_since, state.options.restored) + limit)
      continue;
    const auto serves_it = [&name = job.spec.name](const auto& entry) {
      return entry.second.info.bound_job == name;
    };
    if (std::ranges::any_of(state.workers, serves_it)) continue;
    Ending ending;
    ending.state = JobState::kCancelled;
    ending.note = "Abandoned";
    ending.reason = absl::StrCat("cancelled: its own workers have stayed away for ",
                                 absl::FormatDuration(limit));
    return EndJob(state, job, ending, now);
  }
  return {};
}

}  // namespace gg
