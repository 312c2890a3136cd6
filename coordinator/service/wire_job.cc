// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/recovery/known_checkpoints.h"
#include "coordinator/state/recovery/save_history.h"
#include "coordinator/store/job_codec.h"
#include "core/first_names.h"
#include "core/incident.h"
#include "core/schedule/sites.h"
#include "core/spec/exchange/defaults.h"
#include "core/utf8.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/codec/link_notes.h"
#include "proto/codec/view_codec.h"
#include "proto/json/brief_job.h"
#include "proto/json/worker_selection.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr absl::string_view kAbsent = "absent";

void SetTime(absl::Time time, google::protobuf::Timestamp* (v1::Job::*field)(), v1::Job* out) {
  if (time != absl::InfinitePast()) *(out->*field)() = ToProto(time);
}

void AddCondition(v1::Job* out, absl::string_view type, bool value, absl::string_view reason,
                  absl::string_view message, absl::Time since) {
  v1::Condition* condition = out->add_conditions();
  condition->set_type(std::string(type));
  condition->set_status(value ? "True" : "False");
  condition->set_reason(std::string(reason));
  condition->set_message(std::string(message));
  *condition->mutable_last_transition_time() = ToProto(since);
}

bool AwaitsFirstStep(const Job& job) {
  const auto has_stepped = [](const JobMember& member) { return member.progress.step > 0; };
  // After a restart of the coordinator, a large job has only the sum of its members' progress.
  return job.state == JobState::kRunning && std::ranges::none_of(job.members, has_stepped) &&
         !(IsLarge(job) && job.progress.step > 0);
}

// Returns the job's reason, which does not speak of training until a member has reported a step.
std::string ShownReason(const Job& job) {
  if (!AwaitsFirstStep(job)) return job.reason;
  std::string reason =
      absl::StrCat("started on ", CountWorkers(job.members.size()), "; no step reported yet");
  const auto cause = std::ranges::find_if(job.notes, [&](const JobNote& note) {
    return note.time >= job.started && note.reason == IncidentOf(IncidentKind::kRanks).event;
  });
  if (cause != job.notes.end()) absl::StrAppend(&reason, ": ", cause->message);
  return reason;
}

// Kubernetes' way of saying the same as `state`: what holds, since when and why.
void AddConditions(const Job& job, v1::Job* out) {
  const bool assigned = job.started != absl::InfinitePast();
  const bool ended = IsFinal(job.state);
  const bool running = Trains(job.state);
  const std::string why = job.notes.empty() ? "Unknown" : job.notes.back().reason;
  AddCondition(out, "Scheduled", assigned, assigned ? "WorkersAssigned" : "WaitingForWorkers",
               assigned ? absl::StrCat("view ", job.view) : job.reason, job.changed.scheduled);
  AddCondition(out, "Running", running,
               AwaitsFirstStep(job)             ? "NoStepYet"
               : running                        ? "Training"
               : ended                          ? "Ended"
               : job.state == JobState::kPaused ? "Paused"
                                                : "NotPrepared",
               ShownReason(job), job.changed.running);
  AddCondition(out, "Finished", ended, ended ? why : "NotFinished", ShownReason(job),
               ended ? job.finished : job.created);
}

// Only of a job that is paused, or is to be.
void AddPaused(const Job& job, v1::Job* out) {
  if (job.pause.has_value()) {
    out->set_reason(absl::StrCat(ShownReason(job), "; pauses at its next checkpoint"));
    AddCondition(out, "Paused", false, "Pausing", job.pause->reason, job.pause->since);
  } else if (job.state == JobState::kPaused) {
    AddCondition(out, "Paused", true, "Paused", job.reason, job.changed.paused);
    if (job.spec.checkpoint.upload && !job.checkpoints.empty() &&
        !job.uploads.contains(job.checkpoints.back().name))
      out->set_reason(
          absl::StrCat(job.reason, "; its newest checkpoint is not at the coordinator yet"));
  }
}

void SetIdentity(const WorkerInfo& from, v1::WorkerStatus* to) {
  to->set_worker_id(from.worker_id);
  to->set_host(from.host);
  to->set_pid(from.pid);
  to->set_transport(from.transport);
  to->set_device(from.device);
  to->set_address(from.address);
  to->mutable_topology()->insert(from.topology.begin(), from.topology.end());
  to->set_rdma(from.rdma);
  to->set_nat_address(from.nat_address);
  to->set_runs_scripts(from.runs_scripts);
  to->set_bound_job(from.bound_job);
}

void SetDrained(const ClusterState& state, v1::WorkerStatus* to) {
  to->set_drained(state.drained.contains(to->worker_id()));
}

std::string ShownReason(const JobMember& member) {
  return member.reason.empty() && !member.slow_cause.empty()
             ? absl::StrCat("slow: ", member.slow_cause)
             : member.reason;
}

// Rank -1: it is no member, not yet or no more.
void SetMember(const Job& job, const JobMember& member, Rank rank, v1::WorkerStatus* to) {
  SetIdentity(member.worker, to);
  to->set_state(std::string(Name(member.phase)));
  to->set_rank(rank);
  to->set_step(member.progress.step);
  to->set_epoch(member.progress.epoch);
  const LoggedValues& logged = member.progress.logged;
  to->set_loss(job.spec.runs_script() ? LoggedLoss(logged) : member.progress.loss);
  to->mutable_logged()->insert(logged.begin(), logged.end());
  to->set_samples_per_second(member.progress.samples_per_second);
  to->set_comm_wait_ratio(member.progress.comm_wait_ratio);
  to->set_ring_wait_ratio(member.progress.ring_wait_ratio);
  to->set_skipped_exchanges(member.finished.has_value() ? member.finished->skipped_exchanges
                                                        : member.progress.skipped_exchanges);
  if (!member.transport.empty()) to->set_transport(member.transport);
  if (!member.device.empty()) to->set_device(member.device);
  to->set_reason(ShownReason(member));
  to->set_slowness(member.pace.slowness);
  to->set_straggler(member.slow_cause);
  to->set_job(job.spec.name);
}

// While the worker is registered for this job: when it was last heard, and whether its stream is broken.
void SetPresence(const ClusterState& state, const Job& job, v1::WorkerStatus* to) {
  const auto worker = state.workers.find(to->worker_id());
  if (worker == state.workers.end() || worker->second.job_id != job.id) return;
  *to->mutable_last_heartbeat() = ToProto(worker->second.last_heartbeat);
  if (worker->second.session != 0) return;
  to->set_state(std::string(kAbsent));
  to->set_reason(worker->second.absence);
}

// What the worker is in its job, as a member or a newcomer; null when it is idle.
const JobMember* FindStanding(const Job* job, const std::string& worker_id, Rank* rank) {
  if (job == nullptr) return nullptr;
  *rank = RankOf(*job, worker_id);
  if (*rank >= 0) return &job->members[*rank];
  const auto newcomer = job->newcomers.find(worker_id);
  return newcomer == job->newcomers.end() ? nullptr : &newcomer->second.member;
}

// `worker`: its registration for this job, or null.
WorkerRow MemberRow(const Job& job, const JobMember& member, bool has_rank, const Worker* worker) {
  const bool absent = worker != nullptr && worker->session == 0;
  return {.name = member.worker.worker_id,
          .host = member.worker.host,
          .state = absent ? kAbsent : Name(member.phase),
          .job = job.spec.name,
          .reason = absent ? worker->absence : ShownReason(member),
          .has_rank = has_rank,
          .samples_per_second = member.progress.samples_per_second,
          .comm_wait_ratio = member.progress.comm_wait_ratio};
}

// The members in rank order, then the former ones.
std::vector<WorkerRow> JobRows(const ClusterState& state, const Job& job) {
  std::vector<WorkerRow> rows;
  rows.reserve(job.members.size() + job.gone.size());
  for (const JobMember& member : job.members) {
    const auto worker = state.workers.find(member.worker.worker_id);
    const bool registered = worker != state.workers.end() && worker->second.job_id == job.id;
    rows.push_back(MemberRow(job, member, true, registered ? &worker->second : nullptr));
  }
  for (const JobMember& member : job.gone) rows.push_back(MemberRow(job, member, false, nullptr));
  return rows;
}

std::vector<WorkerRow> ClusterRows(const ClusterState& state) {
  std::vector<WorkerRow> rows;
  rows.reserve(state.workers.size());
  for (const auto& [id, worker] : state.workers) {
    const Job* const job = FindJobById(state, worker.job_id);
    Rank rank = -1;
    if (const JobMember* const member = FindStanding(job, id, &rank); member != nullptr) {
      rows.push_back(MemberRow(*job, *member, rank >= 0, &worker));
      continue;
    }
    WorkerRow& row = rows.emplace_back();
    row.name = id;
    row.host = worker.info.host;
    row.state = "idle";
  }
  return rows;
}

// `place` is an index into JobRows.
void AddJobWorker(const ClusterState& state, const Job& job, size_t place, v1::Job* out) {
  v1::WorkerStatus* const worker = out->add_workers();
  if (place >= job.members.size()) {
    SetMember(job, job.gone[place - job.members.size()], -1, worker);
    return;
  }
  SetMember(job, job.members[place], static_cast<Rank>(place), worker);
  SetPresence(state, job, worker);
  SetDrained(state, worker);
}

void MarkCheckpoint(const Job& job, v1::Checkpoint& checkpoint) {
  checkpoint.set_uploaded(job.uploads.contains(checkpoint.name()));
  checkpoint.set_loaded(checkpoint.name() == job.saves.loaded.name);
  if (job.saves.skipped.contains(checkpoint.name())) checkpoint.set_passed_over(true);
}

// Adds the last kept save, the last restarts and the sites.
void AddRisks(const Job& job, v1::Job* out) {
  if (const JobCheckpoint* const save = LastKeptCheckpoint(job))
    MarkCheckpoint(job, *out->mutable_last_save() = ToProto(*save));
  for (const PastRestart& past : job.last_restarts) {
    v1::Restart& restart = *out->add_last_restarts();
    *restart.mutable_time() = ToProto(past.time);
    restart.set_cause(std::string(Name(past.cause)));
    restart.set_reason(ValidUtf8(past.reason));
  }
  for (const JobMember& member : job.members) {
    const auto label = member.worker.topology.find(kSiteLabel);
    const std::string site = label != member.worker.topology.end()
                                 ? label->second
                                 : std::string(LinkNoteIn(member.transport, kSiteNote));
    if (!site.empty()) ++(*out->mutable_sites())[ValidUtf8(site)];
  }
  if (out->sites_size() < 2) out->clear_sites();
}

void DropDetailsForList(v1::Job& job) {
  v1::JobProgress& progress = *job.mutable_progress();
  if (progress.has_speed_use()) progress.mutable_speed_use()->clear_machines();
  if (progress.has_total_speed_use()) progress.mutable_total_speed_use()->clear_machines();
  if (!job.has_result()) return;
  v1::JobResult& result = *job.mutable_result();
  if (result.has_speed_use()) result.mutable_speed_use()->clear_machines();
  result.clear_assessment();
  result.clear_class_names();  // up to 1 MiB for each job of a list
}

enum class JobDetail { kBrief, kFull };

v1::Job JobWithoutWorkers(const ClusterState& state, const Job& job, History history,
                          JobDetail detail) {
  v1::Job out;
  out.set_id(job.id);
  out.set_owner(ValidUtf8(job.owner));
  *out.mutable_spec() = ToProto(job.spec);
  out.set_state(static_cast<v1::JobState>(job.state));
  out.set_reason(ShownReason(job));
  out.set_failure_code(static_cast<int>(job.failure));
  SetTime(job.created, &v1::Job::mutable_created, &out);
  SetTime(job.first_started, &v1::Job::mutable_started, &out);
  SetTime(job.finished, &v1::Job::mutable_finished, &out);
  *out.mutable_progress() = ToProto(job.progress);
  if (job.result.has_value()) *out.mutable_result() = ToProto(*job.result);
  AddConditions(job, &out);
  AddPaused(job, &out);
  if (const std::vector<std::string> workers = DeliveringWorkers(state, job); !workers.empty()) {
    AddCondition(&out, "Delivering", true, "WorkersStopping",
                 absl::StrCat("the job is still stopping or uploading on ", FirstNames(workers, 3)),
                 job.changed.running);
  }
  if (job.counts_rounds) {
    AddCondition(&out, "CountsRounds", true, "Rounds",
                 "fields named epoch count the script's rounds", job.created);
  }
  if (job.counts_steps) {
    AddCondition(&out, "CountsSteps", true, "OwnBatches",
                 "the script draws its own batches: a step counts as one sample", job.created);
  }
  if (history == History::kWith) {
    AddCurve(job.progress, out.mutable_progress());
    for (const JobNote& note : job.notes) *out.add_events() = ToProto(note);
  } else {
    DropDetailsForList(out);
  }
  if (detail == JobDetail::kFull || history == History::kWith) {
    // Those passed over come first, since the last is the one to resume from.
    for (const JobCheckpoint& checkpoint : job.passed_over)
      (*out.add_checkpoints() = ToProto(checkpoint)).set_passed_over(true);
    const JobCheckpoint& loaded = job.saves.loaded;
    const std::vector<JobCheckpoint> known = KnownCheckpoints(state, job);
    if (job.uploads.contains(loaded.name) &&
        std::ranges::count(known, loaded.name, &JobCheckpoint::name) == 0)
      *out.add_checkpoints() = ToProto(loaded);
    for (const JobCheckpoint& checkpoint : known) *out.add_checkpoints() = ToProto(checkpoint);
    for (v1::Checkpoint& checkpoint : *out.mutable_checkpoints()) MarkCheckpoint(job, checkpoint);
  }
  AddRisks(job, &out);
  out.set_restarts(static_cast<uint32_t>(job.restarts));
  out.set_view(job.view);
  const ExchangeTuning tuning = WithDefaults(job.tuning, DefaultTuningOf(job));
  if (tuning != ExchangeTuning()) *out.mutable_tuning() = ToProto(tuning);
  out.set_revision(job.revision);
  if (detail == JobDetail::kBrief) {
    if (out.has_result()) out.mutable_result()->clear_replica_accuracy();
    out.clear_tuning();  // without its shares it would mean equal ones
  }
  return out;
}

}  // namespace

v1::Job JobToWire(const ClusterState& state, const Job& job, History history) {
  v1::Job out = JobWithoutWorkers(state, job, history, JobDetail::kFull);
  for (size_t place = 0; place < job.members.size() + job.gone.size(); ++place)
    AddJobWorker(state, job, place, &out);
  return out;
}

v1::Job BriefJobToWire(const ClusterState& state, const Job& job, History history) {
  if (job.members.size() <= kMaxWorkersInFull) return JobToWire(state, job, history);
  v1::Job out = JobWithoutWorkers(state, job, history, JobDetail::kBrief);
  SetOmittedMembers(job.members.size(), &out);
  return out;
}

v1::GetJobResponse AnswerGetJob(const ClusterState& state, const Job& job,
                                const v1::GetJobRequest& request) {
  v1::GetJobResponse response;
  v1::Job& out = *response.mutable_job();
  if (!request.has_workers()) {
    out = request.brief() ? BriefJobToWire(state, job, History::kWith)
                          : JobToWire(state, job, History::kWith);
    return response;
  }
  out = JobWithoutWorkers(state, job, History::kWith, JobDetail::kFull);
  size_t omitted = job.members.size();
  for (const size_t place : SelectWorkers(JobRows(state, job), request.workers(),
                                          WorkerListOrder::kAsGiven, response.mutable_counts())) {
    AddJobWorker(state, job, place, &out);
    if (place < job.members.size()) --omitted;
  }
  SetOmittedMembers(omitted, &out);
  return response;
}

v1::ListWorkersResponse AnswerListWorkers(const ClusterState& state,
                                          const v1::ListWorkersRequest& request) {
  v1::ListWorkersResponse response;
  if (!request.has_workers()) {
    for (v1::WorkerStatus& worker : WorkersToWire(state))
      *response.add_workers() = std::move(worker);
    return response;
  }
  const std::vector<WorkerRow> rows = ClusterRows(state);
  for (const size_t place : SelectWorkers(rows, request.workers(), WorkerListOrder::kByName,
                                          response.mutable_counts())) {
    *response.add_workers() = WorkerToWire(state, state.workers.at(std::string(rows[place].name)));
  }
  return response;
}

std::vector<std::string> WorstWorkerIds(const ClusterState& state, const Job* job, size_t count) {
  const std::vector<WorkerRow> rows = job == nullptr ? ClusterRows(state) : JobRows(state, *job);
  std::vector<std::string> ids;
  for (const size_t place :
       SelectWorkers(rows, WorstWorkersQuery(count), WorkerListOrder::kAsGiven, nullptr)) {
    ids.emplace_back(rows[place].name);
  }
  return ids;
}

v1::WorkerStatus WorkerToWire(const ClusterState& state, const Worker& worker) {
  v1::WorkerStatus status;
  const Job* job = FindJobById(state, worker.job_id);
  Rank rank = -1;
  const JobMember* const member = FindStanding(job, worker.info.worker_id, &rank);
  if (member != nullptr) {
    SetMember(*job, *member, rank, &status);
    SetPresence(state, *job, &status);
  } else {
    SetIdentity(worker.info, &status);
    status.set_state("idle");
    status.set_rank(-1);
  }
  *status.mutable_last_heartbeat() = ToProto(worker.last_heartbeat);
  SetDrained(state, &status);
  return status;
}

absl::string_view StateOf(const ClusterState& state, const Worker& worker) {
  if (worker.session == 0) return kAbsent;
  Rank rank = -1;
  const JobMember* const member =
      FindStanding(FindJobById(state, worker.job_id), worker.info.worker_id, &rank);
  return member == nullptr ? "idle" : Name(member->phase);
}

std::vector<v1::WorkerStatus> WorkersToWire(const ClusterState& state) {
  std::vector<const Worker*> workers;
  for (const auto& [id, worker] : state.workers) workers.push_back(&worker);
  std::sort(workers.begin(), workers.end(),
            [](const Worker* a, const Worker* b) { return a->order < b->order; });
  std::vector<v1::WorkerStatus> out;
  out.reserve(workers.size());
  for (const Worker* worker : workers) out.push_back(WorkerToWire(state, *worker));
  return out;
}

}  // namespace gg
