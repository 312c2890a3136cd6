// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/apply/apply_members.h"

#include <algorithm>
#include <bit>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/state/apply/apply_parts.h"
#include "coordinator/state/members/set_aside.h"
#include "coordinator/state/members/sides.h"

namespace gg {
namespace {

// 10 s, 20 s, ... 5 minutes; from the start again after a quiet time. Whom the others have not reached at all would stop them again for
// as long as they try, and seldom is another one soon: 5 minutes at once.
void SendToRest(const std::string& worker_id, bool reached, absl::Time now, Job* job) {
  constexpr absl::Duration kFirst = absl::Seconds(10), kLongest = absl::Minutes(5);
  const auto is_over = [&](const auto& entry) {
    return entry.second.until + std::max(kLongest, entry.second.set_aside_for) < now;
  };
  // Only each time that their number doubles, since thousands may leave at once.
  if (std::has_single_bit(job->resting.size())) std::erase_if(job->resting, is_over);
  const auto entry = job->resting.try_emplace(worker_id).first;
  Rest& rest = entry->second;
  if (is_over(*entry)) rest.times = 0;
  if (!reached) rest.times = std::max(rest.times, 5);
  rest.until = now + std::min(kFirst * (1 << std::min(rest.times, 5)), kLongest);
  rest.set_aside_for = absl::ZeroDuration();
  ++rest.times;
}

// A job that is short of members takes back at once those that it has set aside.
void RecallSetAside(absl::Time now, Job* job) {
  for (auto& [id, rest] : job->resting) {
    if (rest.set_aside_for > absl::ZeroDuration()) rest.until = std::min(rest.until, now);
  }
}

// A worker that becomes a member. A restarted coordinator knows of it what the event says.
JobMember TakeNewcomer(const WorkerInfo& info, absl::Time now, Job* job) {
  JobMember member;
  member.midway = true;
  if (const auto newcomer = job->newcomers.find(info.worker_id); newcomer != job->newcomers.end()) {
    member = std::move(newcomer->second.member);
    job->newcomers.erase(newcomer);
  }
  std::erase_if(job->gone, [&](const JobMember& former) {
    if (former.worker.worker_id != info.worker_id) return false;
    member.pace.speed = former.pace.speed;
    return true;
  });
  member.joined = now;
  return member;
}

// What was said of its model, and of its partners, was about the view before.
void ForgetView(JobMember* member) {
  member->sickness.clear();
  member->refused_by.clear();
  member->misses.clear();
  member->sick_since = absl::InfiniteFuture();
  member->progress.pairing.reset();
  member->pace.entered.reset();
}

// A long job may be tuned again and again, which must not push its other events out.
void MakeRoomFor(const std::string& reason, Job* job) {
  constexpr int kMaxNotesOfOneReason = 10;
  if (std::ranges::count(job->notes, reason, &JobNote::reason) >= kMaxNotesOfOneReason)
    job->notes.erase(std::ranges::find(job->notes, reason, &JobNote::reason));
}

void SetTuning(const event::JobRegrouped& e, Job* job) {
  TuningWatch& watch = job->watch;
  if (e.change == ViewChange::kTuned) {
    watch.tuned_at = e.time;
    watch.tuned_view = e.view;
    watch.step_before = RecentSteps(job->members.front().pace, 0).whole_step();
  }
  if (e.change == ViewChange::kTuned || e.note == kSetAside) MakeRoomFor(e.note, job);
  watch.has_shared |= !e.tuning.shares.empty();
  job->tuning = e.tuning;
}

// Keeps the job's curve when the last witness of its early epochs leaves.
void InheritEpochs(const JobMember& leaver, std::vector<JobMember>* members) {
  for (const auto& report : leaver.epochs) {
    const auto has_it = [&](const JobMember& m) { return m.epochs.contains(report.first); };
    if (std::ranges::none_of(*members, has_it)) members->front().epochs.insert(report);
  }
}

// `before` are the members that Job::index is about.
JobMember* FindBefore(const Job& job, const std::string& id, std::vector<JobMember>* before) {
  const auto rank = job.index.ranks.find(id);
  return rank == job.index.ranks.end() ? nullptr : &(*before)[rank->second];
}

// Makes the members of the new view, of `before` and of newcomers.
void SeatMembers(const event::JobRegrouped& e, std::vector<JobMember>* before, Job* job) {
  job->members.reserve(before->size() + e.members.size());
  std::set<absl::string_view> gone;
  for (const event::Departure& departure : e.gone) gone.insert(departure.worker_id);
  for (Rank rank = 0; e.kept > 0 && rank < job->view_size; ++rank) {
    JobMember& member = (*before)[rank];
    if (!member.finished.has_value() && !gone.contains(member.worker.worker_id))
      job->members.push_back(std::move(member));
  }
  for (const WorkerInfo& info : e.members) {
    JobMember* const known = FindBefore(*job, info.worker_id, before);
    job->members.push_back(known != nullptr ? std::move(*known) : TakeNewcomer(info, e.time, job));
    job->members.back().worker = info;
  }
  const std::set<absl::string_view> renewed(e.renewed.begin(), e.renewed.end());
  for (JobMember& member : job->members) {
    member.phase = MemberPhase::kRunning;
    ForgetView(&member);
    if (renewed.contains(member.worker.worker_id)) ++member.renewals;
  }
  job->view_size = static_cast<Rank>(job->members.size());
}

}  // namespace

void MembersApplier::operator()(const event::LossGathered& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  if (!job->gathered.has_value()) job->gathered = GatheredLosses{e.time, e.time};
  job->gathered->last = e.time;
  if (!e.loss.has_value()) return;
  job->gathered->losses.push_back(*e.loss);
  const MemberChange change(job, e.loss->rank);
  job->members[e.loss->rank].reason = e.loss->how;
  job->members[e.loss->rank].dropped = true;
  ++job->revision;
}

void MembersApplier::operator()(const event::JobRegrouped& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  std::vector<JobMember> before = std::exchange(job->members, {});
  SeatMembers(e, &before, job);
  const bool all_midway =
      !job->members.empty() && std::ranges::all_of(job->members, &JobMember::midway);
  for (const event::Departure& departure : e.gone) {
    JobMember* const member = FindBefore(*job, departure.worker_id, &before);
    if (member == nullptr) continue;
    if (all_midway) InheritEpochs(*member, &job->members);
    JobMember& gone = job->gone.emplace_back();
    gone.worker = member->worker;
    gone.pace.speed = member->pace.speed;
    SetEnd(departure.end, &gone);
    const bool unreached = e.change == ViewChange::kEvicted &&
                           (e.note == kPartitioned || member->joined != absl::InfiniteFuture());
    if (departure.set_aside_for > absl::ZeroDuration()) {
      job->resting[departure.worker_id] = {.until = e.time + departure.set_aside_for,
                                           .set_aside_for = departure.set_aside_for};
    } else if (e.change == ViewChange::kLost || e.change == ViewChange::kEvicted ||
               gone.phase == MemberPhase::kFailed) {
      SendToRest(departure.worker_id, !unreached, e.time, job);
    }
    FreeWorker(job->id, departure.worker_id, state);
  }
  const auto kept =
      static_cast<std::ptrdiff_t>(std::min(job->gone.size(), state->options.notes_max));
  job->gone.erase(job->gone.begin(), job->gone.end() - kept);
  for (JobMember& member : before) {
    if (!member.finished.has_value()) continue;
    member.progress.pairing.reset();
    job->members.push_back(std::move(member));
  }
  IndexMembers(job);
  job->gathered.reset();
  if (e.size() < LeastLeft(job->spec)) RecallSetAside(e.time, job);
  if (e.size() > 0) {
    state->last_view = std::max(state->last_view, e.view);
    job->view = e.view;
    SetTuning(e, job);
    SetSharedView(e.shared, job);
    job->state = JobState::kRunning;
    job->reason = absl::StrCat("training on ", CountWorkers(e.size()));
    job->progress.pairing.reset();
  }
  if (e.change == ViewChange::kRenewed && e.renewed.empty()) ++job->interruptions;
  job->complaint.reset();
  const bool warns = !e.gone.empty() && e.note != kSetAside;
  AddNote(state->options, {e.time, warns, e.note, e.message, e.worker_id}, job);
}

void MembersApplier::operator()(const event::NewcomerAssigned& e) const {
  Job* job = FindToChange(state, e.job_id);
  const auto worker = state->workers.find(e.info.worker_id);
  if (job == nullptr || worker == state->workers.end()) return;
  worker->second.job_id = e.job_id;
  Newcomer& newcomer = job->newcomers[e.info.worker_id];
  newcomer.member.worker = e.info;
  newcomer.member.midway = true;
  newcomer.since = e.time;
  ++job->revision;
}

void MembersApplier::operator()(const event::MemberReturned& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr) return;
  Newcomer& newcomer = job->newcomers[e.info.worker_id];
  newcomer.member.worker = e.info;
  newcomer.member.phase = MemberPhase::kReady;
  newcomer.member.midway = true;
  newcomer.returns = true;
  newcomer.since = e.time;
  ++job->revision;
}

void MembersApplier::operator()(const event::NewcomerPrepared& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr || !job->newcomers.contains(e.worker_id)) return;
  Newcomer& newcomer = job->newcomers.at(e.worker_id);
  newcomer.member.phase = MemberPhase::kReady;
  newcomer.member.prepared = e.report;
  newcomer.member.prepared_view = e.view;
  newcomer.member.transport = e.report.transport;
  newcomer.since = e.time;
}

void MembersApplier::operator()(const event::NewcomerGone& e) const {
  Job* job = FindToChange(state, e.job_id);
  if (job == nullptr || job->newcomers.erase(e.worker_id) == 0) return;
  if (e.rests) SendToRest(e.worker_id, /*reached=*/true, e.time, job);
  const auto worker = state->workers.find(e.worker_id);
  if (worker != state->workers.end() && worker->second.awaits_ready.has_value())
    worker->second.awaits_ready = absl::InfinitePast();
  FreeWorker(e.job_id, e.worker_id, state);
  ++job->revision;
}

}  // namespace gg
