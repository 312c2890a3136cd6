// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/apply/apply_reports.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "coordinator/state/apply/apply_parts.h"
#include "coordinator/state/members/stragglers.h"

namespace gg {
namespace {

// How many reports are kept of each member.
constexpr size_t kReportsOfSmallJob = 128, kReportsOfLargeJob = 16;

// Also false for what is no number, or beyond all reason.
bool IsMeasured(double value) {
  return value > 1e-12 && value < 1e15;
}

void NotePace(const event::MemberProgressed& e, Job* job) {
  const ProgressReport& report = e.report;
  JobMember& member = job->members[e.rank];
  MemberPace& pace = member.pace;
  if (e.view == job->view && !pace.entered.has_value()) pace.entered = e.time;
  const auto keep = [](double value, double* known) {
    if (IsMeasured(value)) *known = value;
  };
  keep(report.link_bytes_per_second, &pace.link_bytes_per_second);
  // Probes queue behind the exchange, so a rise counts only beyond the time of two whole models.
  const double queue_bytes =
      member.prepared.has_value()
          ? 2.0 * sizeof(float) * static_cast<double>(member.prepared->parameter_count)
          : 0;
  // The answers return over the next rank's link, which may be the slower one.
  const double back = job->members[(e.rank + 1) % job->members.size()].pace.link_bytes_per_second;
  const double rate =
      back > 0 ? std::min(back, pace.link_bytes_per_second) : pace.link_bytes_per_second;
  if (const double rise = report.link_round_trip_seconds - pace.link_round_trip_seconds;
      pace.link_round_trip_seconds == 0 || rise < 0 || rise * rate > queue_bytes) {
    keep(report.link_round_trip_seconds, &pace.link_round_trip_seconds);
  }
  keep(report.ring_bytes_per_step, &pace.ring_bytes_per_step);
  // A worker repeats its last report on a new stream, and when it completes.
  const bool repeated = report.completing || (report.step == member.progress.step &&
                                              report.step_seconds == member.progress.step_seconds);
  if (report.measured_steps == 0 || !IsMeasured(report.step_seconds) || repeated) return;
  const double steps = report.measured_steps;
  const auto total = [&](double seconds) { return IsMeasured(seconds) ? steps * seconds : 0; };
  const double typical =
      IsLarge(*job) ? job->digest.typical_step : TypicalStepOfOthers(*job, e.rank);
  AddSteps({steps, total(report.step_seconds), total(report.step_data_seconds),
            total(report.step_wait_seconds), total(report.step_uncontended_seconds),
            steps * static_cast<double>(report.sharing.samples)},
           job->spec.workers.straggler_factor * typical,
           IsLarge(*job) ? kReportsOfLargeJob : kReportsOfSmallJob, e.time, &pace);
}

}  // namespace

void ReportApplier::operator()(const event::MemberPrepared& e) const {
  JobMember* member = FindMember(state, e.job_id, e.rank);
  if (member == nullptr) return;
  const MemberChange change(FindToChange(state, e.job_id), e.rank);
  if (member->phase == MemberPhase::kPreparing) member->phase = MemberPhase::kReady;
  if (member->phase == MemberPhase::kFinishing && member->prepared.has_value() &&
      e.report.training > member->prepared->training) {
    member->phase = MemberPhase::kRunning;
  }
  member->prepared = e.report;
  member->device = e.report.device;
  member->prepared_view = e.view;
  member->transport = e.report.transport;
  ++FindToChange(state, e.job_id)->revision;
}

void ReportApplier::operator()(const event::MemberProgressed& e) const {
  JobMember* member = FindMember(state, e.job_id, e.rank);
  if (member == nullptr) return;
  NotePace(e, FindToChange(state, e.job_id));
  const MemberChange change(FindToChange(state, e.job_id), e.rank);
  if (Job* const job = FindToChange(state, e.job_id);
      job->spec.script.ddp && e.report.step > member->progress.step)
    job->digest.stepped = e.time;
  member->progress = e.report;
  member->heard_since_epoch = std::min(member->heard_since_epoch, e.report.epoch);
  if (e.report.step > 0 || e.report.completing) member->joined = absl::InfiniteFuture();
  if (e.report.completing) member->phase = MemberPhase::kFinishing;
  if (!e.transport.empty()) member->transport = e.transport;
  FindToChange(state, e.job_id)->progress_due = true;
}

void ReportApplier::operator()(const event::MemberPaced& e) const {
  JobMember* member = FindMember(state, e.job_id, e.rank);
  if (member == nullptr) return;
  member->slow_since = e.slow_since;
  member->slow_cause = e.cause;
  if (!e.named) return;
  ++member->pace.times_named;
  member->pace.named_at = e.time;
}

void ReportApplier::operator()(const event::TuningWatched& e) const {
  if (Job* job = FindToChange(state, e.job_id)) job->watch = e.watch;
}

void ReportApplier::operator()(const event::MemberSickened& e) const {
  JobMember* member = FindMember(state, e.job_id, e.rank);
  if (member == nullptr) return;
  if (!e.why.empty()) member->sickness = e.why;
  if (!e.refused_by.empty()) member->refused_by.insert(e.refused_by);
  member->sick_since = std::min(member->sick_since, e.time);
}

void ReportApplier::operator()(const event::MemberEpochEnded& e) const {
  JobMember* member = FindMember(state, e.job_id, e.rank);
  if (member == nullptr) return;
  member->epochs[e.report.epoch] = e.report;
  FindToChange(state, e.job_id)->progress_due = true;
}

void ReportApplier::operator()(const event::MemberFinished& e) const {
  JobMember* member = FindMember(state, e.job_id, e.rank);
  if (member == nullptr) return;
  const MemberChange change(FindToChange(state, e.job_id), e.rank);
  if (const auto worker = state->workers.find(member->worker.worker_id);
      worker != state->workers.end()) {
    worker->second.has_succeeded = true;
    worker->second.failed_jobs.clear();
  }
  member->phase = MemberPhase::kFinished;
  member->finished = e.report;
  member->epochs = e.epochs;
  member->progress = e.progress;
  member->progress.step = FindToChange(state, e.job_id)->steps.first + e.report.steps;
  member->progress.epoch = e.report.epochs;
  member->progress.logged = e.report.logged;
  member->transport = e.transport;
  FindToChange(state, e.job_id)->progress_due = true;
}

void ReportApplier::operator()(const event::MembersReached& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->progress_due = !e.progress.has_value();
  if (e.progress.has_value()) {
    // Not the step, which jumps with the number of members.
    if (e.progress->epoch > job->progress.epoch) job->interruptions = 0;
    job->progress = *e.progress;
  }
  ++job->revision;
  UpdateSlowness(job);
  if (IsLarge(*job)) job->digest.typical_step = TypicalStepOfOthers(*job, -1);
  for (size_t i = 0; i < std::min(e.members.size(), job->members.size()); ++i) {
    if (!job->members[i].finished.has_value()) job->members[i].progress = e.members[i];
  }
}

void ReportApplier::operator()(const event::ModelAsked& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->model_writer = e.worker_id;
  job->reason = absl::StrCat("worker ", e.worker_id, " writes the trained model");
}

void ReportApplier::operator()(const event::MemberComplained& e) const {
  JobMember* member = FindMember(state, e.job_id, e.complaint.rank);
  if (member == nullptr) return;
  Job* job = FindToChange(state, e.job_id);
  const MemberChange change(job, e.complaint.rank);
  member->reason = e.complaint.message;
  if (!job->complaint.has_value() || e.replaces) job->complaint = e.complaint;
  ++job->revision;
}

}  // namespace gg
