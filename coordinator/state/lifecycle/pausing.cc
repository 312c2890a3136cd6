// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/pausing.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/lifecycle/results.h"
#include "coordinator/state/recovery/checkpoints.h"
#include "core/checkpoint_left_out.h"
#include "core/spec/keeping.h"

namespace gg {
namespace {

Decision Unchanged(const Job& job) {
  Decision decision;
  decision.job_id = job.id;
  return decision;
}

Decision Impossible(const Job& job, absl::string_view why) {
  return Refusal(absl::FailedPreconditionError(absl::StrCat("job ", job.spec.name, " ", why)));
}

// Why the training of this job cannot be interrupted and go on later; "" = it can.
std::string WhyNot(const Job& job) {
  const CheckpointSpec& spec = job.spec.checkpoint;
  if (job.state == JobState::kCompleting) return "has finished training and is about to complete";
  if (job.spec.script.ddp) {
    return HasVisibleSaves(job) || SavesOnNotice(job)
               ? ""
               : "has made no save that its workers can see: wait for one, or name its place in "
                 "spec.checkpoint.folder";
  }
  if (spec.folder.empty()) {
    return "writes no checkpoints (spec.checkpoint.folder) to resume from: it can only be "
           "cancelled";
  }
  if (!HasScheduledCheckpoints(spec) && spec.time_share == 0) {
    return "writes checkpoints only when its workers shut down (spec.checkpoint.every_epochs and "
           "every_steps are 0): it can only be cancelled";
  }
  return "";
}

Decision Halt(const ClusterState& state, const Job& job, const std::string& reason, absl::Time now,
              bool saves = false) {
  Decision decision = Unchanged(job);
  decision.events.push_back(event::JobPaused{
      job.id, now, reason, saves ? AtRest(job.progress) : AtNewestCheckpoint(job)});
  StopAll(state, job, "the job is paused", /*but_not=*/-1, &decision, saves);
  decision.log.push_back(
      absl::StrCat(Describe(job), " PAUSED", reason.empty() ? "" : ": ", reason));
  return decision;
}

// The training goes on as if nobody had wanted the pause.
Decision GoOnInstead(const Job& job, std::string why, absl::Time now) {
  Decision decision = Unchanged(job);
  decision.log.push_back(absl::StrCat(Describe(job), " does not pause: ", why));
  decision.events.push_back(event::PauseWished{job.id, now, /*wanted=*/false, std::move(why)});
  return decision;
}

// After the last step there is a checkpoint too, from which nothing is left to do.
bool IsLast(const Job& job, const JobCheckpoint& checkpoint) {
  for (const JobMember& member : job.members) {
    if (!member.prepared.has_value() || member.prepared->steps_per_epoch == 0) continue;
    const PreparedReport& plan = *member.prepared;
    if (plan.epochs > 0) return checkpoint.epoch >= static_cast<double>(plan.epochs);
    // In epochs, which do not depend on the number of workers; half a step for what is lost in fractions.
    return checkpoint.epoch * static_cast<double>(plan.steps_per_epoch) + 0.5 >=
           static_cast<double>(plan.total_steps);
  }
  return false;
}

}  // namespace

Decision Pause(const ClusterState& state, const input::PauseJob& in, absl::Time now) {
  const Job* const job = FindJob(state, in.name);
  if (job == nullptr) return Refusal(NoSuchJob(in.name));
  if (IsFinal(job->state))
    return Impossible(*job, absl::StrCat("has finished: ", Name(job->state)));
  if (job->state == JobState::kPaused || job->pause.has_value()) return Unchanged(*job);
  if (job->state == JobState::kPending || job->state == JobState::kStarting)
    return Halt(state, *job, in.reason, now);
  if (const std::string why = WhyNot(*job); !why.empty()) return Impossible(*job, why);
  Decision decision = Unchanged(*job);
  decision.events.push_back(event::PauseWished{job->id, now, /*wanted=*/true, in.reason});
  decision.log.push_back(absl::StrCat(Describe(*job), " pauses at its next checkpoint"));
  return decision;
}

Decision Resume(const ClusterState& state, const input::ResumeJob& in, absl::Time now) {
  const Job* const job = FindJob(state, in.name);
  if (job == nullptr) return Refusal(NoSuchJob(in.name));
  if (IsFinal(job->state))
    return Impossible(*job, absl::StrCat("has finished: ", Name(job->state)));
  if (job->pause.has_value()) return GoOnInstead(*job, "it was resumed", now);
  if (job->state != JobState::kPaused)
    return Impossible(*job, absl::StrCat("is not paused: ", Name(job->state)));
  Decision decision = Unchanged(*job);
  decision.events.push_back(event::JobResumed{job->id, now});
  decision.log.push_back(absl::StrCat(Describe(*job), " PENDING: resumed"));
  return decision;
}

Decision PauseNext(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!job.pause.has_value()) continue;
    if (job.state == JobState::kCompleting)
      return GoOnInstead(job, "it finished training before the next checkpoint", now);
    const std::optional<JobCheckpoint>& reached = job.pause->checkpoint;
    const bool lost_all = job.state == JobState::kPending || job.state == JobState::kStarting;
    if (lost_all || (reached.has_value() && !IsLast(job, *reached)))
      return Halt(state, job, job.pause->reason, now);
    if (!reached.has_value() && now >= job.pause->since + SaveWait(job))
      return Halt(state, job, job.pause->reason, now, /*saves=*/!job.spec.script.ddp);
  }
  return {};
}

Decision GiveUpPause(const Job& job, const std::string& error, absl::Time now) {
  // One that is left out means that the one before is about to be whole.
  if (!job.pause.has_value() || error == kCheckpointLeftOut) return {};
  return GoOnInstead(job, absl::StrCat("its checkpoint could not be written: ", error), now);
}

}  // namespace gg
