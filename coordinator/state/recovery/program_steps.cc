// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/recovery/program_steps.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/policy/restarts.h"

namespace gg {

Decision OnProgramOrigin(const Job& job, const input::WorkerOrigin& in, absl::Time now) {
  const bool starts_over = in.loaded == false;
  const uint64_t reached = job.steps.reached;
  const uint64_t first = in.step.value_or(starts_over ? 0 : job.steps.first);
  // Without a named directory, the program may save to a disk that the workers do not watch.
  const bool sees_all_saves = job.spec.checkpoint.upload && !job.spec.checkpoint.folder.empty();
  const bool is_known = in.step.has_value() || starts_over || reached == 0 || sees_all_saves ||
                        !job.checkpoints.empty();
  event::JobOrigin origin{job.id, now, 0, {}, first, in.step.has_value()};
  if (is_known && job.steps.is_counted)
    origin.lost_steps = std::max<int64_t>(job.progress.lost_steps, 0) +
                        static_cast<int64_t>(reached - std::min(reached, first));
  Decision decision;
  decision.events.emplace_back(std::move(origin));

  const auto is_usable = [&](const JobCheckpoint& save) {
    return !save.is_output_only && !job.saves.skipped.contains(save.name);
  };
  const bool has_save = std::ranges::any_of(job.checkpoints, is_usable) ||
                        (!job.spec.checkpoint.resume_job.empty() && job.saves.skipped.empty());
  // The placement has warned a job that uploads its saves and has none.
  if (starts_over && (has_save || (reached > 0 && !sees_all_saves))) {
    const std::string message =
        absl::StrCat("the program has loaded no checkpoint, and starts over",
                     reached > 0 ? absl::StrCat(" after ", reached, " steps") : "",
                     ": it must resume when the same command starts again");
    Record(job, {now, true, "StartedOver", message, ""}, &decision);
  }
  return decision;
}

void BeginProgramStart(Job* job) {
  job->steps.first = job->saves.skipped.empty() ? 0 : job->saves.loaded.step;
  for (const JobCheckpoint& checkpoint : job->checkpoints) {
    if (!job->saves.skipped.contains(checkpoint.name)) job->steps.first = checkpoint.step;
  }
  job->progress.step = job->steps.first;
}

void SetProgramOrigin(const event::JobOrigin& origin, Job* job) {
  ProgramSteps& steps = job->steps;
  for (JobMember& member : job->members) {
    if (member.progress.step > steps.first) member.progress.step += origin.step - steps.first;
  }
  steps.starts_over = origin.step == 0 && steps.first > 0;
  steps.first = origin.step;
  steps.reached = 0;
  steps.is_counted = origin.lost_steps >= 0;
  if (origin.step > steps.kept) CountProgress(job);
  steps.kept = std::max(steps.kept, origin.step);
  if (origin.is_exact && origin.step > steps.loaded) {
    steps.loaded = origin.step;
    job->early_failures = 0;
  }
  job->progress.step = origin.step;
  job->progress.lost_steps = origin.lost_steps;
  ++job->revision;
}

void CountProgramSave(const JobCheckpoint& checkpoint, Job* job) {
  if (checkpoint.is_output_only) return;
  ProgramSteps& steps = job->steps;
  // Every save counts for a program that reports no steps.
  if (!steps.starts_over && (checkpoint.step > steps.kept || steps.kept == 0)) CountProgress(job);
  steps.kept = std::max(steps.kept, checkpoint.step);
}

}  // namespace gg
