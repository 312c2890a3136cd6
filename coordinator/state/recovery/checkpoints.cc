// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/recovery/checkpoints.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/lifecycle/pausing.h"
#include "coordinator/state/recovery/known_checkpoints.h"
#include "coordinator/state/recovery/program_steps.h"
#include "coordinator/state/recovery/save_history.h"
#include "core/spec/keeping.h"

namespace gg {
namespace {

// Whole checkpoints of earlier starts that are newer than the one that the job goes on from.
std::vector<std::string> PassedOver(const Job& job, const std::string& chosen) {
  std::vector<std::string> names;
  for (auto c = job.checkpoints.rbegin(); c != job.checkpoints.rend(); ++c) {
    if (!chosen.empty() && IdOf(c->name) <= IdOf(chosen)) break;
    if (IdOf(c->name).view < job.first_view) names.push_back(c->name);
  }
  return names;
}

// A worker has written its part.
Decision Count(const ClusterState& state, const Job& job, const input::WorkerCheckpointed& in,
               absl::Time now) {
  const CheckpointReport& report = in.report;
  if (IsOutdated(job, report.name)) return {};
  const JobCheckpoint* const known = FindCheckpoint(state, job, report.name);
  // A message may come twice.
  if (known != nullptr && (known->whole() || known->written_by.contains(in.from.worker_id)))
    return {};
  const JobCheckpoint first = {.name = report.name,
                               .step = job.steps.first + report.step,
                               .epoch = report.epoch,
                               .time = now,
                               .workers = report.workers};
  const JobCheckpoint& before = known != nullptr ? *known : first;
  if (before.whole()) return {};
  JobCheckpoint checkpoint = {
      .name = before.name,
      .step = before.step,
      .epoch = before.epoch,
      .time = before.time,
      .workers = before.workers,
      .replicas = before.replicas + 1,
      .bytes = before.bytes + report.bytes,
      .is_output_only = report.is_output_only && (known == nullptr || known->is_output_only)};
  // Each machine of a DDP program names the step after which it last wrote.
  if (job.spec.script.ddp) checkpoint.step = std::max(before.step, first.step);
  if (!checkpoint.whole()) checkpoint.written_by = {in.from.worker_id};
  Decision decision;
  decision.events.push_back(event::JobCheckpointed{job.id, std::move(checkpoint)});
  return decision;
}

// The other members take no part in a checkpoint by the clock, and must not use its number.
void TellOfLoneCheckpoint(const ClusterState& state, const Job& job, Rank writer,
                          const CheckpointReport& report, Decision* decision) {
  if (report.workers != 1 || job.spec.checkpoint.time_share == 0) return;
  for (Rank rank = 0; rank < std::ssize(job.members); ++rank) {
    if (rank == writer) continue;
    Tell(state, job.members[rank].worker.worker_id,
         command::CheckpointTaken{job.id, IdOf(report.name).number}, decision);
  }
}

// Also in an earlier start.
bool WasMember(const Job& job, const std::string& worker_id) {
  return RankOf(job, worker_id) >= 0 || job.index.former.contains(worker_id);
}

}  // namespace

Decision OnCheckpointed(const ClusterState& state, const Job& job, Rank rank,
                        const input::WorkerCheckpointed& in, absl::Time now) {
  const CheckpointReport& report = in.report;
  Decision decision = report.error.empty() ? Count(state, job, in, now) : Decision();
  TellOfLoneCheckpoint(state, job, rank, report, &decision);
  if (report.error.empty()) return decision;
  decision.events.push_back(
      event::JobNoted{job.id,
                      {now, true, "CheckpointFailed",
                       absl::StrCat(Describe(job, rank), ", ", report.name, ": ", report.error),
                       in.from.worker_id}});
  return Then(decision, GiveUpPause(job, report.error, now));
}

Decision OnLateCheckpoint(const ClusterState& state, const input::WorkerCheckpointed& in,
                          absl::Time now) {
  const Job* const job = FindJobById(state, in.about.job_id);
  if (job == nullptr || !in.report.error.empty() || !WasMember(*job, in.from.worker_id)) return {};
  return Count(state, *job, in, now);
}

Decision OnUploadFailed(const ClusterState& state, const input::WorkerIncident& in,
                        absl::Time now) {
  Decision decision;
  const std::string& id = in.from.worker_id;
  const Job* const job = FindJobById(state, in.about.job_id);
  if (job != nullptr && !IsFinal(job->state) && WasMember(*job, id))
    Record(*job,
           {now, true, std::string(IncidentOf(in.kind()).event),
            absl::StrCat("worker ", id, ": ", in.detail), id},
           &decision);
  return decision;
}

Decision OnOrigin(const ClusterState& state, const Job& job, const input::WorkerOrigin& in,
                  absl::Time now) {
  if (job.spec.script.ddp) {
    if (std::optional<Decision> refused = RefuseStartFromZero(state, job, in, now))
      return *std::move(refused);
    Decision loaded =
        OnSaveLoaded(state, job, in.loaded == false ? "" : RestoredSave(state, job), now);
    return Then(loaded, OnProgramOrigin(job, in, now));
  }
  Decision decision =
      job.spec.checkpoint.upload ? OnSaveLoaded(state, job, in.checkpoint, now) : Decision();
  event::JobOrigin origin{job.id, now, in.epoch, PassedOver(job, in.checkpoint)};
  // All members say it.
  const bool known = in.epoch == 0 || job.begun_epoch > 0;
  if (!known || !origin.passed_over.empty()) decision.events.push_back(std::move(origin));
  return decision;
}

bool HasVisibleSaves(const Job& job) {
  return !job.spec.checkpoint.folder.empty() || !job.checkpoints.empty();
}

bool SavesOnNotice(const Job& job) {
  if (job.members.empty()) return false;
  const std::optional<PreparedReport>& prepared = job.members.front().prepared;
  return prepared.has_value() && prepared->saves_on_notice;
}

absl::Duration SaveWait(const Job& job) {
  const bool is_due = job.spec.script.ddp || HasScheduledCheckpoints(job.spec.checkpoint);
  const bool is_worth_it = is_due && HasVisibleSaves(job) && !SavesOnNotice(job);
  return absl::Seconds(is_worth_it ? job.spec.checkpoint.save_wait_seconds : 0);
}

}  // namespace gg
