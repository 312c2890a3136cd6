// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/gauges.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/lifecycle/results.h"
#include "core/spec/model_rules.h"
#include "proto/json/brief_job.h"

namespace gg {
namespace {

constexpr absl::string_view kWorkerStates[] = {"idle",      "preparing", "ready", "running",
                                               "finishing", "finished",  "absent"};

// Everything that is labelled by train_job first.
constexpr GaugeId kOfJob[] = {GaugeId::kJobState,       GaugeId::kJobInfo,
                              GaugeId::kJobProgress,    GaugeId::kJobCompletion,
                              GaugeId::kJobQueueWait,   GaugeId::kJobWorkers,
                              GaugeId::kJobWorkersMin,  GaugeId::kConsensusDistance,
                              GaugeId::kStragglerScore, GaugeId::kJobSuspended};

// The figures of SpeedUse, which exist only while the job trains.
constexpr GaugeId kOfSpeedUse[] = {GaugeId::kJobSpeedUsed, GaugeId::kJobSpeedLost,
                                   GaugeId::kMachineSamples, GaugeId::kMachineSpeed,
                                   GaugeId::kMachineUsed};

std::string LabelOf(JobState state) {
  return absl::AsciiStrToLower(Name(state));
}

double QueueWait(const Job& job, absl::Time now) {
  const absl::Time until = job.started != absl::InfinitePast() ? job.started
                           : IsFinal(job.state)                ? job.finished
                                                               : now;
  return std::max(0.0, absl::ToDoubleSeconds(until - std::max(job.created, job.waits_since)));
}

// Negative: not known.
double ConsensusDistance(const Job& job) {
  if (job.result.has_value()) return job.result->consensus_distance;
  if (!HoldsWorkers(job.state)) return -1;
  std::vector<double> distances;
  for (const JobMember& member : job.members) distances.push_back(member.progress.partner_distance);
  return ConsensusOfPartners(job, distances);
}

}  // namespace

void Gauges::Count(const Decision& decision) {
  for (const Event& event : decision.events) {
    if (const auto* ended = std::get_if<event::JobEnded>(&event)) {
      sink_->Add(CounterId::kJobsFinished, 1, LabelOf(ended->state));
    } else if (const auto* regrouped = std::get_if<event::JobRegrouped>(&event)) {
      sink_->Add(CounterId::kViewChanges, 1, Name(regrouped->change));
    } else if (const auto* back = std::get_if<event::JobPutBack>(&event)) {
      if (back->restarts) sink_->Add(CounterId::kJobRestarts, 1);
    } else if (const auto* paced = std::get_if<event::MemberPaced>(&event)) {
      if (paced->named) sink_->Add(CounterId::kStragglers, 1, paced->cause);
    }
  }
  for (const Command& command : decision.commands) {
    const auto* hang_up = std::get_if<command::HangUp>(&command.body);
    if (hang_up != nullptr && absl::IsDeadlineExceeded(hang_up->why)) {
      sink_->Add(CounterId::kLeasesExpired, 1);
    }
  }
}

void Gauges::Update(const ClusterState& state, int64_t store_bytes, absl::Time now) {
  if (now - updated_ < absl::Seconds(1)) return;
  updated_ = now;
  UpdateJobs(state, now);
  UpdateDemand(state);
  UpdateWorkers(state, now);
  sink_->Set(GaugeId::kStoreBytes, static_cast<double>(store_bytes));
  sink_->Set(GaugeId::kMembershipEpoch, static_cast<double>(state.last_view));
}

void Gauges::UpdateJobs(const ClusterState& state, absl::Time now) {
  std::map<JobState, int> count;
  std::map<absl::string_view, const Job*> newest;
  for (const auto& [number, job] : state.jobs) {
    ++count[job.state];
    newest[job.spec.name] = &job;  // in the order of their numbers
  }
  for (const JobState job_state : kAllJobStates) {
    sink_->Set(GaugeId::kJobs, count[job_state], LabelOf(job_state));
  }
  for (auto it = shown_.begin(); it != shown_.end();) {
    const auto job = newest.find(it->first);
    if (job != newest.end() && job->second->number == it->second.number) {
      ++it;
      continue;
    }
    ForgetJob(it->first);
    it = shown_.erase(it);
  }
  for (const auto& [name, job] : newest) {
    const auto [it, is_new] = shown_.try_emplace(std::string(name));
    const bool changed = is_new || it->second.revision != job->revision;
    if (changed || job->state == JobState::kPending) {
      sink_->Set(GaugeId::kJobQueueWait, QueueWait(*job, now), name);
    }
    if (!changed) continue;
    it->second.number = job->number;
    it->second.revision = job->revision;
    ShowJob(*job);
    ShowPace(*job, &it->second.scored);
    ShowSpeedUse(*job, &it->second.machines);
  }
}

void Gauges::ShowJob(const Job& job) {
  const std::string& name = job.spec.name;
  for (const JobState state : kAllJobStates) {
    sink_->Set(GaugeId::kJobState, state == job.state ? 1 : 0, {name, LabelOf(state)});
  }
  sink_->Set(
      GaugeId::kJobInfo, 1,
      {name, job.id, absl::StrCat(job.spec.train.seed),
       job.spec.runs_script() ? "script" : ModelLabel(job.spec.model), job.spec.exchange.algorithm,
       job.spec.exchange.schedule, job.spec.exchange.payload, job.spec.exchange.overlap});
  sink_->Set(GaugeId::kJobWorkers,
             HoldsWorkers(job.state) ? static_cast<double>(job.members.size()) : 0, name);
  sink_->Set(GaugeId::kJobWorkersMin, static_cast<double>(job.spec.workers.min), name);
  const JobProgress& progress = job.progress;
  sink_->Set(GaugeId::kJobProgress,
             progress.total_steps > 0
                 ? static_cast<double>(progress.step) / static_cast<double>(progress.total_steps)
                 : 0,
             name);
  if (job.state == JobState::kRunning && progress.eta_seconds >= 0) {
    sink_->Set(
        GaugeId::kJobCompletion,
        absl::ToDoubleSeconds(progress.last_updated - absl::UnixEpoch()) + progress.eta_seconds,
        name);
  } else {
    sink_->Forget(GaugeId::kJobCompletion, name);
  }
  if (const double distance = ConsensusDistance(job); distance >= 0) {
    sink_->Set(GaugeId::kConsensusDistance, distance, name);
  } else {
    sink_->Forget(GaugeId::kConsensusDistance, name);
  }
}

void Gauges::ShowPace(const Job& job, std::set<std::string>* scored) {
  std::vector<std::pair<absl::string_view, double>> scores;
  for (const JobMember& member : job.members) {
    if (member.pace.slowness > 0)
      scores.emplace_back(member.worker.worker_id, member.pace.slowness);
  }
  if (job.state != JobState::kRunning || scores.empty()) {
    sink_->Forget(GaugeId::kStragglerScore, job.spec.name);
    scored->clear();
    return;
  }
  if (scores.size() > kMaxWorkersInFull) {
    std::ranges::nth_element(scores, scores.begin() + kMaxWorkersInFull,
                             [](const auto& a, const auto& b) { return a.second > b.second; });
    scores.resize(kMaxWorkersInFull);
  }
  for (const auto& [worker, score] : scores) scored->erase(std::string(worker));
  for (const std::string& worker : std::exchange(*scored, {}))
    sink_->Forget(GaugeId::kStragglerScore, {job.spec.name, worker});
  for (const auto& [worker, score] : scores) {
    scored->emplace(worker);
    sink_->Set(GaugeId::kStragglerScore, score, {job.spec.name, worker});
  }
}

void Gauges::ShowSpeedUse(const Job& job, std::set<std::string>* machines) {
  const std::string& name = job.spec.name;
  std::set<std::string> gone = std::exchange(*machines, {});
  if (!job.progress.speed_use.has_value()) {
    for (const GaugeId id : kOfSpeedUse) sink_->Forget(id, name);
    return;
  }
  const SpeedUse& use = *job.progress.speed_use;
  sink_->Set(GaugeId::kJobSpeedUsed, use.used_ratio, name);
  for (const absl::string_view cause : speed_limit::kAll) {
    double lost = 0;
    for (const SpeedUse::Limit& limit : use.limits) {
      if (limit.cause == cause) lost += limit.lost_ratio;
    }
    sink_->Set(GaugeId::kJobSpeedLost, lost, {name, cause});
  }
  for (const SpeedUse::Machine& machine : use.machines) {
    gone.erase(machine.worker_id);
    machines->insert(machine.worker_id);
    sink_->Set(GaugeId::kMachineSamples, machine.samples, {name, machine.worker_id});
    sink_->Set(GaugeId::kMachineSpeed, machine.relative_speed, {name, machine.worker_id});
    sink_->Set(GaugeId::kMachineUsed, machine.used_ratio, {name, machine.worker_id});
  }
  for (const std::string& worker : gone) {
    for (const GaugeId id :
         {GaugeId::kMachineSamples, GaugeId::kMachineSpeed, GaugeId::kMachineUsed})
      sink_->Forget(id, {name, worker});
  }
}

void Gauges::ForgetJob(const std::string& name) {
  for (const GaugeId id : kOfSpeedUse) sink_->Forget(id, name);
  for (const GaugeId id : kOfJob) sink_->Forget(id, name);
}

void Gauges::UpdateDemand(const ClusterState& state) {
  std::set<absl::string_view> with_workers;
  for (const auto& [id, worker] : state.workers) with_workers.insert(worker.info.bound_job);
  double wanted = 0;
  for (const auto& [number, job] : state.jobs) {
    const std::string& name = job.spec.name;
    const bool is_pending = job.state == JobState::kPending;
    if (!job.spec.workers.dedicated) {
      if (is_pending) wanted += static_cast<double>(job.spec.workers.min);
      if (HoldsWorkers(job.state)) wanted += static_cast<double>(job.members.size());
    } else if (shown_.at(name).number == number) {
      sink_->Set(GaugeId::kJobSuspended, is_pending && !with_workers.contains(name) ? 1 : 0, name);
    }
  }
  sink_->Set(GaugeId::kPoolWorkersWanted, wanted);
}

void Gauges::UpdateWorkers(const ClusterState& state, absl::Time now) {
  std::map<absl::string_view, int> workers;
  absl::Duration oldest = absl::ZeroDuration();
  for (const auto& [id, worker] : state.workers) {
    ++workers[StateOf(state, worker)];
    oldest = std::max(oldest, now - worker.last_heartbeat);
  }
  for (const absl::string_view name : kWorkerStates) {
    sink_->Set(GaugeId::kWorkers, workers[name], name);
  }
  sink_->Set(GaugeId::kHeartbeatAge, absl::ToDoubleSeconds(oldest));
}

}  // namespace gg
