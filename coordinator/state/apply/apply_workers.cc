// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/apply/apply_workers.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "coordinator/state/apply/apply_parts.h"

namespace gg {
namespace {

void NoteHeard(const Worker& worker, ClusterState* state) {
  Job* const job = FindToChange(state, worker.job_id);
  if (job != nullptr && IsRemaining(*job, RankOf(*job, worker.info.worker_id)))
    job->digest.heard = worker.last_heartbeat;
}

}  // namespace

void WorkerApplier::operator()(const event::WorkerJoined& e) const {
  if (IsForgotten(state->last_view, e.view)) state->last_view = e.view + kForgottenViews;
  Worker& place = state->workers[e.info.worker_id];
  Worker worker;
  worker.info = e.info;
  worker.session = e.session;
  worker.last_heartbeat = worker.last_report = e.time;
  worker.job_id = e.job_id;
  worker.held_job = e.held_job;
  worker.has_succeeded = place.has_succeeded;
  worker.failed_jobs = place.failed_jobs;
  worker.due = e.due;
  if (e.awaits_ready) worker.awaits_ready = e.time;
  for (const std::string& id : e.saved_jobs) {
    const Job* const job = FindJobById(*state, id);
    if (job != nullptr && !job->saved_by.empty()) worker.saved_jobs.insert(id);
  }
  const bool is_new = place.order == 0;
  worker.order = e.job_id.empty() || is_new ? ++state->last_order : place.order;
  if (e.job_id.empty()) state->last_registration = e.time;
  place = std::move(worker);
  NoteHeard(place, state);
  // What has waited for this stream is old.
  if (JobMember* const member = FindMember(state, e.job_id, e.info.worker_id))
    member->heard_since_epoch = std::numeric_limits<double>::infinity();
}

void WorkerApplier::operator()(const event::JobHeld& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker != state->workers.end()) worker->second.held_job = e.held_job;
}

void WorkerApplier::operator()(const event::FailureCharged& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker == state->workers.end()) return;
  std::set<std::string>& failed = worker->second.failed_jobs;
  std::erase_if(failed, [&](const std::string& id) { return !state->job_number.contains(id); });
  failed.insert(e.failed_job);
}

void WorkerApplier::operator()(const event::WorkerReadied& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker != state->workers.end()) worker->second.awaits_ready.reset();
}

void WorkerApplier::operator()(const event::DepartureAnnounced& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker != state->workers.end()) worker->second.departing = e.notice;
}

void WorkerApplier::operator()(const event::WorkerLeft& e) const {
  state->workers.erase(e.worker_id);
}

void WorkerApplier::operator()(const event::WorkerDrained& e) const {
  if (e.why.empty()) {
    state->drained.erase(e.worker_id);
    const auto worker = state->workers.find(e.worker_id);
    if (worker != state->workers.end()) worker->second.failed_jobs.clear();
  } else {
    state->drained[e.worker_id] = e.why;
  }
}

void WorkerApplier::operator()(const event::Revoked& e) const {
  if (e.undo) {
    state->revoked.erase(e.subject);
  } else {
    state->revoked.insert(e.subject);
  }
}

void WorkerApplier::operator()(const event::WorkerAbsent& e) const {
  const auto [entry, is_new] = state->workers.try_emplace(e.info.worker_id);
  Worker& worker = entry->second;
  if (is_new) {  // the coordinator has restarted
    worker.order = ++state->last_order;
    worker.last_heartbeat = e.time;
    if (JobMember* const member = FindMember(state, e.job_id, e.info.worker_id)) {
      Job* const job = FindToChange(state, e.job_id);
      const MemberChange change(job, RankOf(*job, e.info.worker_id));
      member->midway = true;
      member->joined = absl::InfiniteFuture();
      member->heard_since_epoch = std::numeric_limits<double>::infinity();
    }
    if (Job* const job = FindToChange(state, e.job_id)) {
      // It has trained on since.
      if (job->pause.has_value()) job->pause->checkpoint.reset();
      // The store has every interruption, but not the progress between them.
      job->interruptions = 0;
      job->digest.heard = e.time;
      job->watch.tuned_view = 0;  // how long that view took is not known any more
    }
  }
  worker.info = e.info;
  worker.session = 0;
  worker.job_id = e.job_id;
  worker.due = e.due;
  worker.due_if_missed = e.due_if_missed;
  worker.absence = e.why;
  // What was said long before has nothing to do with it.
  if (worker.missed + state->options.lease < e.time) worker.missed = absl::InfinitePast();
}

void WorkerApplier::operator()(const event::WorkerMissed& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker == state->workers.end()) return;
  worker->second.missed = e.time;
  if (JobMember* const by = FindMember(state, worker->second.job_id, e.by))
    by->misses.insert(e.worker_id);
}

void WorkerApplier::operator()(const event::WorkerUnmet& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker == state->workers.end()) return;
  worker->second.unmet_view = e.view;
  worker->second.unmet_since = e.time;
  if (Job* const job = FindToChange(state, worker->second.job_id)) job->digest.unmet_view = e.view;
}

void WorkerApplier::operator()(const event::WorkerHeard& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker == state->workers.end()) return;
  worker->second.last_heartbeat = e.time;
  NoteHeard(worker->second, state);
  if (e.of_job) worker->second.last_report = e.time;
}

void WorkerApplier::operator()(const event::LeasesExtended& e) const {
  for (auto& [id, worker] : state->workers) {
    if (!e.job_id.empty() && worker.job_id != e.job_id) continue;
    const absl::Time until = e.time + state->options.lease;
    worker.last_heartbeat = worker.last_report = e.time;
    NoteHeard(worker, state);
    worker.unmet_since = e.time;  // a new lease is no sign of life
    worker.due = std::max(worker.due, until);
    worker.due_if_missed = std::max(worker.due_if_missed, until);
  }
}

void WorkerApplier::operator()(const event::PathsProbed& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker == state->workers.end()) return;
  worker->second.paths = e.paths;
  worker->second.probing_until = e.probing_until;
}

void WorkerApplier::operator()(const event::WorkerReaddressed& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker != state->workers.end()) worker->second.readdressed = e.time;
}

void WorkerApplier::operator()(const event::CheckpointSought& e) const {
  const auto worker = state->workers.find(e.worker_id);
  if (worker == state->workers.end()) return;
  std::erase_if(worker->second.searches, [&](const auto& old) {
    const Job* const job = FindJobById(*state, old.first);
    return job == nullptr || job->state != JobState::kPending;
  });
  worker->second.searches[e.job_id] = e.search;
}

void WorkerApplier::operator()(const event::ClusterSwept& e) const {
  state->last_sweep = e.time;
}

}  // namespace gg
