// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/apply/apply_jobs.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "coordinator/state/apply/apply_parts.h"
#include "coordinator/state/lifecycle/agreement.h"
#include "coordinator/state/lifecycle/results.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/recovery/known_checkpoints.h"
#include "coordinator/state/recovery/program_steps.h"
#include "coordinator/state/scheduling/reachability.h"
#include "core/spec/validate.h"

namespace gg {
namespace {

constexpr char kWaits[] = "waiting for workers";

void FreeWorkers(const Job& job, ClusterState* state) {
  for (const JobMember& member : job.members) {
    FreeWorker(job.id, member.worker.worker_id, state);
  }
  for (const auto& [id, newcomer] : job.newcomers) FreeWorker(job.id, id, state);
}

void ForgetLiveFacts(Job* job) {
  job->shared = {};
  job->digest = {};
  job->gathered.reset();
  job->restart_wish.reset();
}

// Thousands of workers that report the same must not push all else out of a job's history: after
// a few notes of one reason, one more counts the rest.
void AddOrCountNote(const ClusterOptions& options, JobNote note, Job* job) {
  constexpr int kListed = 3;
  constexpr absl::Duration kBurstTime = absl::Minutes(1);
  constexpr absl::string_view kMore = " more of this kind, the last: ";
  NoteBurst& burst = job->digest.bursts[note.reason];
  if (note.time > burst.since + kBurstTime) burst = {note.time, 0};
  if (++burst.count > kListed) {
    note.message = absl::StrCat(burst.count - kListed, kMore, note.message);
    note.worker_id.clear();
    // From the second on, the newest note of this reason is the summary.
    const auto summary =
        std::ranges::find(job->notes.rbegin(), job->notes.rend(), note.reason, &JobNote::reason);
    if (burst.count > kListed + 1 && summary != job->notes.rend()) {
      summary->message = std::move(note.message);
      ++job->revision;
      return;
    }
  }
  AddNote(options, std::move(note), job);
}

// Nothing of its present start is left.
void TakeWorkersAway(absl::Time now, Job* job, ClusterState* state) {
  if (Trains(job->state) && !job->members.empty())
    job->predecessor = WithDataTraits(TypicalMember(*job));
  if (Trains(job->state) && job->spec.script.ddp) {
    for (const JobMember& member : job->members) {
      job->steps.reached = std::max({job->steps.reached, job->progress.step, member.progress.step});
      if (member.prepared.has_value()) job->ranks = member.prepared->ranks;
    }
  }
  FreeWorkers(*job, state);
  if (job->started != absl::InfinitePast()) {
    job->changed.scheduled = now;
    job->held_before += now - job->started;
  }
  if (job->training != absl::InfinitePast()) job->changed.running = now;
  job->started = job->training = absl::InfinitePast();
  job->view = job->first_view = 0;
  job->view_size = 0;
  job->tuning = {};
  job->watch = {.has_shared = job->watch.has_shared, .advised = job->watch.advised};
  if (!job->members.empty()) {
    job->former.clear();
    job->index.former = std::exchange(job->index.ranks, {});
  }
  for (JobMember& member : job->members) job->former.push_back(std::move(member.worker));
  job->members.clear();
  IndexMembers(job);
  ForgetLiveFacts(job);
  job->newcomers.clear();
  job->gone.clear();
  job->resting.clear();
  job->complaint.reset();
  job->interruptions = 0;
  job->model_writer.clear();
  job->progress_due = false;
}

// Whether a job that is to pause does so at this one. It may have been written long ago, which would throw away what was trained since.
bool IsReached(const Job& job, const JobCheckpoint& checkpoint) {
  if (!job.pause.has_value() || IdOf(checkpoint.name).view < job.first_view) return false;
  if (checkpoint.is_output_only) return false;
  const std::optional<JobCheckpoint>& before = job.pause->checkpoint;
  if (before.has_value() && IdOf(before->name) > IdOf(checkpoint.name)) return false;
  return std::all_of(job.members.begin(), job.members.end(), [&](const JobMember& member) {
    return member.finished.has_value() || checkpoint.epoch >= member.heard_since_epoch;
  });
}

bool HasTrained(const Job& job) {
  return std::any_of(job.members.begin(), job.members.end(),
                     [](const JobMember& member) { return member.progress.step > 0; });
}

std::string WithReason(absl::string_view what, const std::string& why) {
  return absl::StrCat(what, why.empty() ? "" : ": ", why);
}

}  // namespace

void JobApplier::operator()(const event::JobSubmitted& e) const {
  if (state->job_number.contains(e.job_id)) return;
  const uint64_t number = ++state->last_job_number;
  Job& job = state->jobs[number];
  job.id = e.job_id;
  job.number = number;
  job.request_id = e.request_id;
  job.owner = e.owner;
  job.spec = e.spec;
  job.reason = kWaits;
  job.created = job.waits_since = e.time;
  job.changed = {.scheduled = e.time, .running = e.time, .paused = e.time};
  job.progress.total_epochs = TotalEpochs(job);
  if (e.spec.runs_script()) job.progress.loss = LoggedLoss({});
  state->job_number[e.job_id] = number;
  if (!e.request_id.empty()) state->request_job[e.request_id] = number;
  AddNote(state->options, {e.time, false, "Submitted", "the job was accepted", ""}, &job);
  for (const FieldError& warning : Warnings(e.spec))
    AddNote(state->options, {e.time, true, "Specification", ToString(warning), ""}, &job);
}

void JobApplier::operator()(const event::PendingExplained& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->reason = e.reason;
  ++job->revision;
}

void JobApplier::operator()(const event::JobAssigned& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  state->last_view = std::max(state->last_view, e.view);
  job->state = JobState::kStarting;
  job->started = job->changed.scheduled = e.time;
  if (job->first_started == absl::InfinitePast()) job->first_started = e.time;
  job->view = job->first_view = e.view;
  job->view_size = static_cast<Rank>(e.members.size());
  job->reason = absl::StrCat("preparing on ", CountWorkers(e.members.size()));
  job->begun_epoch = 0;
  if (job->spec.script.ddp) BeginProgramStart(job);
  if (std::ssize(e.members) >= job->spec.workers.max) job->offered.clear();
  job->digest.heard = e.time;
  job->members.reserve(e.members.size());
  for (const WorkerInfo& info : e.members) {
    JobMember member;
    member.worker = info;
    job->offered.erase(info.worker_id);
    // Of what was trained before it may know nothing.
    member.midway = !job->is_first_start() || !job->spec.checkpoint.resume_from.empty();
    job->members.push_back(std::move(member));
    if (const auto worker = state->workers.find(info.worker_id); worker != state->workers.end()) {
      worker->second.job_id = e.job_id;
    }
  }
  IndexMembers(job);
  SetSharedView(e.shared, job);
  AddNote(state->options,
          {e.time, false, "Assigned",
           absl::StrCat(CountWorkers(e.members.size()), " in view ", e.view), ""},
          job);
}

void JobApplier::operator()(const event::JobPutBack& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  if (e.restarts) CountRestart(e, job);
  TakeWorkersAway(e.time, job, state);
  job->state = JobState::kPending;
  job->reason = kWaits;
  job->progress = e.restarts ? AtNewestCheckpoint(*job) : AtRest(job->progress);
  if (job->checkpoints.empty()) GoBack(job->begun_epoch, &job->progress);
  if (e.restarts) {
    job->waits_since = e.time;
    job->put_back = 0;
    job->saved_by = e.unfit ? "" : e.worker_id;
    if (e.unfit) job->unfit.insert(e.worker_id);
  } else if (!e.worker_id.empty()) {
    const bool newly_unfit = e.unfit && job->unfit.insert(e.worker_id).second;
    if (!newly_unfit) ++job->put_back;
  }
  AddNote(state->options,
          {e.time, true, e.restarts ? "Restarted" : "PutBack", e.reason, e.worker_id}, job);
}

void JobApplier::operator()(const event::JobAdvanced& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->is_trained = e.state == JobState::kCompleting;
  const bool trains_again = Trains(std::exchange(job->state, e.state));
  if (e.state == JobState::kRunning) {
    if (!trains_again) job->training = job->changed.running = e.time;
    job->counts_steps = e.counts_steps;
    job->counts_rounds = e.counts_rounds;
    if (job->spec.runs_script()) job->progress.total_epochs = e.script_epochs;
    job->saved_by.clear();
    for (auto& [id, worker] : state->workers) worker.saved_jobs.erase(job->id);
    job->reason = absl::StrCat("training on ", CountWorkers(job->members.size()));
    for (JobMember& member : job->members) member.phase = MemberPhase::kRunning;
    IndexMembers(job);
    const char* const why = trains_again
                                ? "the script trains again; no worker can join from here on"
                                : "all workers are prepared";
    AddNote(state->options, {e.time, false, "Running", why, ""}, job);
  } else {
    job->reason = job->spec.runs_script() ? "training is done; final average and the script's end"
                                          : "training is done; final average and evaluation";
    if (job->spec.script.ddp) job->reason = "the program is ending";
    AddNote(state->options, {e.time, false, "Completing", job->reason, ""}, job);
  }
}

void JobApplier::operator()(const event::JobOrigin& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  if (job->spec.script.ddp) return SetProgramOrigin(e, job);
  job->begun_epoch = e.epoch;
  if (!HasTrained(*job)) GoBack(e.epoch, &job->progress);
  if (e.passed_over.empty()) return;
  std::erase_if(job->checkpoints, [&](const JobCheckpoint& checkpoint) {
    if (std::ranges::count(e.passed_over, checkpoint.name) == 0) return false;
    Learn(checkpoint, KeptCheckpoints(job->spec), &job->passed_over);
    return true;
  });
  AddNote(
      state->options,
      {e.time, true, "CheckpointsPassedOver",
       absl::StrCat(e.epoch > 0 ? "the job resumes from an earlier checkpoint"
                                : "the job starts from scratch",
                    ", because its workers found no valid ", absl::StrJoin(e.passed_over, ", ")),
       ""},
      job);
}

void JobApplier::operator()(const event::SavesJudged& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->saves = e.saves;
  ++job->revision;
}

void JobApplier::operator()(const event::JobCheckpointed& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  std::vector<JobCheckpoint>& unfinished = state->unfinished_checkpoints[job->id];
  const size_t keep = KeptCheckpoints(job->spec);
  if (e.checkpoint.whole()) {
    std::erase_if(unfinished, [&](const JobCheckpoint& c) { return c.name == e.checkpoint.name; });
    Learn(e.checkpoint, keep, &job->checkpoints);
    std::erase_if(job->passed_over, [&](const JobCheckpoint& old) {
      return old.name == e.checkpoint.name || IsOutdated(*job, old.name);
    });
    job->spec.script.ddp ? CountProgramSave(e.checkpoint, job) : CountProgress(job);
    if (IsReached(*job, e.checkpoint)) job->pause->checkpoint = e.checkpoint;
  } else {
    // The one before may become whole while a worker is ahead.
    const auto known = std::ranges::find(unfinished, e.checkpoint.name, &JobCheckpoint::name);
    if (known == unfinished.end()) {
      Learn(e.checkpoint, keep + 1, &unfinished);
    } else {
      std::set<std::string> writers = std::move(known->written_by);
      writers.insert(e.checkpoint.written_by.begin(), e.checkpoint.written_by.end());
      *known = e.checkpoint;
      known->written_by = std::move(writers);
    }
  }
  if (unfinished.empty()) state->unfinished_checkpoints.erase(job->id);
  // The end of a job carries what is shown of it but for this.
  if (e.checkpoint.whole() || !IsFinal(job->state)) ++job->revision;
}

void JobApplier::operator()(const event::PauseWished& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->pause.reset();
  if (e.wanted) job->pause = PauseWish{e.time, e.reason, std::nullopt};
  AddNote(state->options,
          {e.time, !e.wanted, e.wanted ? "Pausing" : "NotPaused",
           e.wanted ? WithReason("the job pauses at its next checkpoint", e.reason) : e.reason, ""},
          job);
}

void JobApplier::operator()(const event::RestartWished& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->restart_wish = e.wish;
  job->offered.insert(e.offered.begin(), e.offered.end());
}

void JobApplier::operator()(const event::JobPaused& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  TakeWorkersAway(e.time, job, state);
  job->pause.reset();
  job->put_back = 0;
  job->state = JobState::kPaused;
  job->reason = WithReason("paused", e.reason);
  job->waits_since = absl::InfiniteFuture();
  job->changed.paused = e.time;
  job->progress = e.progress;
  const std::string where =
      e.progress.epoch > 0
          ? absl::StrFormat("; it will resume after %s %.4g",
                            job->counts_rounds ? "round" : "epoch", e.progress.epoch)
          : "";
  AddNote(state->options, {e.time, false, "Paused", absl::StrCat(job->reason, where), ""}, job);
}

void JobApplier::operator()(const event::JobResumed& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->state = JobState::kPending;
  job->reason = kWaits;
  job->waits_since = e.time;
  AddNote(state->options, {e.time, false, "Unpaused", job->reason, ""}, job);
}

void JobApplier::operator()(const event::JobScaled& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  const bool has_begun = job->view != 0 || !job->checkpoints.empty();
  if (has_begun && !job->first_workers.has_value()) job->first_workers = job->spec.workers;
  job->spec.workers.min = e.min;
  job->spec.workers.max = e.max;
  AddNote(
      state->options,
      {e.time, false, "Scaled", absl::StrCat("may have ", e.min, " to ", e.max, " workers"), ""},
      job);
}

void JobApplier::operator()(const event::UploadsListed& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->uploads = e.uploads;
  if (!IsFinal(job->state)) ++job->revision;
}

void JobApplier::operator()(const event::DownloadSeen& e) const {
  if (Job* job = FindToChange(state, e.job_id)) job->downloaded = e.time;
}

void JobApplier::operator()(const event::ScriptFailed& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  job->script_failures[e.worker_id] = e.failures;
  job->traceback = e.traceback;
  job->traceback_worker = e.traceback.empty() ? "" : e.worker_id;
}

void JobApplier::operator()(const event::JobNoted& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  if (e.note.reason == kWorkersDiffer) job->mismatches.push_back(e.note.message);
  if (const auto worker = state->workers.find(e.note.worker_id);
      e.note.reason == kWorkerUnreachable && worker != state->workers.end())
    worker->second.skipped_by.insert(job->number);
  const bool crowded = IsLarge(*job) || job->newcomers.size() > kMaxSmallSize;
  (crowded ? AddOrCountNote : AddNote)(state->options, e.note, job);
}

void JobApplier::operator()(const event::JobEnded& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  if (job->training != absl::InfinitePast()) job->changed.running = e.time;
  job->state = e.state;
  job->reason = e.reason;
  job->failure = e.failure;
  job->finished = e.time;
  job->result = e.result;
  job->mismatches.clear();
  job->script_failures.clear();
  job->predecessor.reset();
  job->progress = e.progress;
  job->progress_due = false;
  job->complaint.reset();
  job->interruptions = 0;
  job->pause.reset();
  job->watch = {};
  job->notes.assign(e.notes.begin(), e.notes.end());
  job->revision = e.revision;
  if (e.tuning != ExchangeTuning()) job->tuning = e.tuning;
  FreeWorkers(*job, state);
  job->newcomers.clear();
  job->resting.clear();
  for (size_t i = 0; i < job->members.size(); ++i) {
    JobMember& member = job->members[i];
    WorkerInfo worker = std::move(member.worker);
    member = JobMember();
    member.worker = std::move(worker);
    if (i < e.members.size()) SetEnd(e.members[i], &member);
  }
  IndexMembers(job);
  ForgetLiveFacts(job);
  const JobMember* const culprit = FindMember(state, e.job_id, e.culprit);
  AddNote(state->options,
          {e.time, e.state != JobState::kSucceeded, e.note, e.reason,
           culprit == nullptr ? "" : culprit->worker.worker_id},
          job);
}

void JobApplier::operator()(const event::JobForgotten& e) const {
  state->last_view = std::max(state->last_view, e.last_view);
  state->last_job_number = std::max(state->last_job_number, e.last_job_number);
  const auto number = state->job_number.find(e.job_id);
  if (number == state->job_number.end()) return;
  const Job& job = state->jobs.at(number->second);
  FreeWorkers(job, state);
  state->request_job.erase(job.request_id);
  state->unfinished_checkpoints.erase(job.id);
  state->jobs.erase(number->second);
  state->job_number.erase(number);
}

}  // namespace gg
