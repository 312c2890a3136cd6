// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/decide.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/bound_workers.h"
#include "coordinator/state/lifecycle/failure.h"
#include "coordinator/state/lifecycle/final_model.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/lifecycle/pausing.h"
#include "coordinator/state/lifecycle/results.h"
#include "coordinator/state/members/handover.h"
#include "coordinator/state/members/membership.h"
#include "coordinator/state/members/newcomers.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/members/resizing.h"
#include "coordinator/state/members/revocation.h"
#include "coordinator/state/members/roll_calls.h"
#include "coordinator/state/members/scaling.h"
#include "coordinator/state/members/set_aside.h"
#include "coordinator/state/members/sickness.h"
#include "coordinator/state/members/stragglers.h"
#include "coordinator/state/policy/machine_health.h"
#include "coordinator/state/policy/worker_lost.h"
#include "coordinator/state/recovery/checkpoints.h"
#include "coordinator/state/recovery/holders.h"
#include "coordinator/state/scheduling/placement.h"
#include "coordinator/state/scheduling/reachability.h"
#include "coordinator/state/tuning/retune.h"
#include "coordinator/state/tuning/shares.h"

namespace gg {
namespace {

// The worker whose stream this is; null when the stream was replaced or given up.
const Worker* Live(const ClusterState& state, const input::Speaker& from) {
  const auto worker = state.workers.find(from.worker_id);
  if (worker == state.workers.end() || worker->second.session != from.session ||
      from.session == 0) {
    return nullptr;
  }
  return &worker->second;
}

struct Seat {
  const Job* job = nullptr;
  Rank rank = -1;  // -1 = a newcomer
};

// The speaker's place in the job it speaks of; job is null when that job, or the start that it
// speaks of, is not the worker's any more. What it says of an earlier view of a running job counts.
Seat SeatOf(const ClusterState& state, const input::Speaker& from, const input::About& about) {
  const Worker* worker = Live(state, from);
  if (worker == nullptr || worker->job_id != about.job_id) return {};
  const Job* job = FindJobById(state, about.job_id);
  if (job == nullptr || !HoldsWorkers(job->state) || about.view < job->first_view ||
      about.view > job->view) {
    return {};
  }
  return {job, RankOf(*job, from.worker_id)};
}

Decision OnProgress(const Job& job, Rank rank, const input::WorkerProgress& in, absl::Time now) {
  ProgressReport report = in.report;
  if (report.step > 0) report.step += job.steps.first;
  if (in.about.view != job.view) {
    // Training goes on in the present one, with other partners.
    report.completing = false;
    report.pairing.reset();
  }
  Decision decision;
  if (!Trains(job.state) || job.members[rank].phase == MemberPhase::kFinished) return decision;
  decision.events.push_back(
      event::MemberProgressed{job.id, rank, report, in.transport, now, in.about.view});
  if (job.state != JobState::kRunning || !report.completing ||
      !OthersReached(job, rank, MemberPhase::kFinishing)) {
    return decision;
  }
  decision.events.push_back(event::JobAdvanced{job.id, now, JobState::kCompleting});
  decision.log.push_back(absl::StrCat(Describe(job), " COMPLETING"));
  return decision;
}

Decision OnIncident(const Job& job, Rank rank, const input::WorkerIncident& in, absl::Time now) {
  Decision decision;
  const IncidentRow row = ParseIncident(in.reason);
  // A slower machine is late until it has its share. A lasting cause gets a warning of its own.
  const bool is_expected =
      row.kind == IncidentKind::kLate && !in.partner.empty() && SharesBySpeed(job);
  JobNote note{now, row.warning && !is_expected, std::string(row.event),
               absl::StrCat(Describe(job, rank), in.partner.empty() ? "" : " reports", " at step ",
                            job.steps.first + in.step, ": ", in.reason,
                            in.partner.empty() ? "" : absl::StrCat(", partner ", in.partner),
                            in.detail.empty() ? "" : absl::StrCat(": ", in.detail)),
               in.from.worker_id};
  decision.events.push_back(event::JobNoted{job.id, std::move(note)});
  for (Event& sign : SignsOfSickness(job, rank, in, now)) {
    decision.events.push_back(std::move(sign));
  }
  if (in.kind() == IncidentKind::kLost && in.partner != in.from.worker_id &&
      RankOf(job, in.partner) >= 0) {
    decision.events.push_back(
        event::WorkerMissed{in.partner, now, in.about.view == job.view ? in.from.worker_id : ""});
  }
  return decision;
}

// Several members often find the same fault.
Decision OnSharedWarning(const Job& job, const input::WorkerIncident& in, absl::Time now) {
  Decision decision;
  if (std::ranges::find(job.notes, in.detail, &JobNote::message) == job.notes.end()) {
    decision.events.push_back(event::JobNoted{
        job.id,
        {now, true, std::string(IncidentOf(in.kind()).event), in.detail, in.from.worker_id}});
  }
  return decision;
}

Decision ShowProgress(const ClusterState& state, absl::Time now) {
  Decision decision;
  for (const auto& [number, job] : state.jobs) {
    if (!IsProgressDue(state, job, now)) continue;
    event::MembersReached reached{job.id, now, {}, Summarise(job, now)};
    // A megabyte each second is too much for what members tell again after a restart.
    if (!IsLarge(job)) {
      for (const JobMember& member : job.members) reached.members.push_back(member.progress);
    }
    decision.events.push_back(std::move(reached));
  }
  return decision;
}

// A sweep looks at all workers, and every message is followed by a Tick. So a large cluster pauses
// between sweeps, in proportion to their cost: for 0.2 s with 10,000 workers.
bool IsSweepDue(const ClusterState& state, absl::Time now) {
  return !IsLarge(state) ||
         now >= state.last_sweep + absl::Microseconds(20) * std::ssize(state.workers);
}

struct Decider {
  const ClusterState& state;
  absl::Time now;

  Decision operator()(const input::SubmitJob& in) const { return Submit(state, in, now); }
  Decision operator()(const input::CancelJob& in) const { return Cancel(state, in, now); }
  Decision operator()(const input::PauseJob& in) const { return Pause(state, in, now); }
  Decision operator()(const input::ResumeJob& in) const { return Resume(state, in, now); }
  Decision operator()(const input::DeleteJob& in) const { return Delete(state, in); }
  Decision operator()(const input::ScaleJob& in) const { return Scale(state, in, now); }
  Decision operator()(const input::DrainWorker& in) const { return Drain(state, in, now); }
  Decision operator()(const input::Revoke& in) const { return Revoke(state, in); }
  Decision operator()(const input::WorkerRegistered& in) const { return Register(state, in, now); }

  Decision operator()(const input::WorkerHeartbeat& in) const { return Heard({}, in.from, {}); }

  Decision operator()(const input::WorkerHolding& in) const {
    Decision decision;
    if (Live(state, in.from) != nullptr)
      decision.events.emplace_back(event::JobHeld{in.from.worker_id, in.job_id});
    return Heard(std::move(decision), in.from, {});
  }
  Decision operator()(const input::WorkerPrepared& in) const {
    return OfJob(
        in, [&](const Job& job, Rank rank) { return OnPrepared(state, job, rank, in, now); },
        [&](const Job& job) {
          Decision decision;
          decision.events.push_back(
              event::NewcomerPrepared{job.id, in.from.worker_id, in.report, in.about.view, now});
          return decision;
        });
  }
  Decision operator()(const input::WorkerProgress& in) const {
    return OfMember(in, [&](const Job& job, Rank rank) { return OnProgress(job, rank, in, now); });
  }
  Decision operator()(const input::WorkerEpoch& in) const {
    return OfMember(in, [&](const Job& job, Rank rank) {
      Decision decision;
      // An epoch that the job does not have is not kept: it would grow the state without bound.
      if (in.report.epoch >= 1 && in.report.epoch <= static_cast<uint64_t>(TotalEpochs(job))) {
        decision.events.push_back(event::MemberEpochEnded{job.id, rank, in.report});
      }
      return decision;
    });
  }
  Decision operator()(const input::WorkerIncident& in) const {
    const bool may_come_late = in.kind() == IncidentKind::kUpload ||
                               in.kind() == IncidentKind::kUnconfirmed ||
                               in.kind() == IncidentKind::kNeverSaved;
    if (may_come_late && Live(state, in.from) != nullptr)
      return Heard(OnUploadFailed(state, in, now), in.from, {});
    return OfMember(in, [&](const Job& job, Rank rank) {
      if (in.kind() == IncidentKind::kUnmet) return OnUnmet(state, job, rank, in, now);
      if (in.kind() == IncidentKind::kScript || in.kind() == IncidentKind::kRanks)
        return OnSharedWarning(job, in, now);
      Decision decision = MeetAgain(state, job, rank, in, now);
      return decision.events.empty() ? OnIncident(job, rank, in, now) : decision;
    });
  }
  Decision operator()(const input::WorkerFinished& in) const {
    return OfJob(
        in, [&](const Job& job, Rank rank) { return OnFinished(state, job, rank, in, now); },
        [&](const Job& job) {
          return DismissAndTell(state, job, in.from.worker_id, "it finished on its own", now);
        });
  }
  Decision operator()(const input::WorkerCheckpointed& in) const {
    const Seat seat = SeatOf(state, in.from, in.about);
    if (seat.job != nullptr && seat.rank >= 0)
      return Heard(OnCheckpointed(state, *seat.job, seat.rank, in, now), in.from, seat);
    const bool live = Live(state, in.from) != nullptr;
    return Heard(live ? OnLateCheckpoint(state, in, now) : Decision(), in.from, seat);
  }
  Decision operator()(const input::WorkerOrigin& in) const {
    return OfMember(in, [&](const Job& job, Rank) { return OnOrigin(state, job, in, now); });
  }
  Decision operator()(const input::WorkerFailed& in) const {
    return OfJob(
        in, [&](const Job& job, Rank rank) { return OnFailed(state, job, rank, in, now); },
        [&](const Job& job) {
          return Dismiss(state, job, in.from.worker_id,
                         absl::StrCat(absl::StatusCodeToString(in.code), ": ", in.message), now);
        });
  }
  Decision operator()(const input::WorkerProbed& in) const {
    const Worker* worker = Live(state, in.from);
    return worker == nullptr ? Decision{} : Heard(OnProbed(*worker, in), in.from, {});
  }

  Decision operator()(const input::WorkerFoundCheckpoint& in) const {
    const Worker* worker = Live(state, in.from);
    return worker == nullptr ? Decision{}
                             : Heard(OnCheckpointFound(state, *worker, in, now), in.from, {});
  }

  Decision operator()(const input::CheckpointsUploaded& in) const {
    Decision decision;
    decision.events.emplace_back(event::UploadsListed{in.job_id, in.uploads});
    return decision;
  }

  Decision operator()(const input::ModelTooLarge& in) const {
    return FailForLackOfRoom(state, in, now);
  }

  Decision operator()(const input::DownloadAdvanced& in) const {
    Decision decision;
    decision.events.emplace_back(event::DownloadSeen{in.job_id, now});
    return decision;
  }

  Decision operator()(const input::WorkerLeaving& in) const {
    const Worker* worker = Live(state, in.from);
    return worker == nullptr ? Decision{} : Leave(state, *worker, in.reason, now);
  }
  Decision operator()(const input::WorkerDeparting& in) const {
    Decision decision;
    if (Live(state, in.from) == nullptr) return decision;
    decision.events.emplace_back(
        event::DepartureAnnounced{in.from.worker_id, {in.job_id, in.reason}});
    return Heard(std::move(decision), in.from, {});
  }
  Decision operator()(const input::WorkerDisconnected& in) const {
    const Worker* worker = Live(state, in.from);
    return worker == nullptr ? Decision{} : Disconnect(state, *worker, in.how, now);
  }
  Decision operator()(const input::Tick& in) const {
    Decision decision = ExtendLeases(state, in.stalled, now);
    if (!IsSweepDue(state, now)) return decision;
    if (decision.events.empty()) decision = ExpireLease(state, now);
    if (decision.events.empty()) decision = RegroupGathered(state, now);
    if (decision.events.empty()) decision = ConcludeNext(state, now);
    if (decision.events.empty()) decision = HandOver(state, now);
    if (decision.events.empty()) decision = FailUnexplained(state, now);
    if (decision.events.empty()) decision = FailOverdueStart(state, now);
    if (decision.events.empty()) decision = FailOverTimeLimit(state, now);
    if (decision.events.empty()) decision = DismissOverdue(state, now);
    if (decision.events.empty()) decision = EvictUnreachable(state, now);
    if (decision.events.empty()) decision = PauseNext(state, now);
    if (decision.events.empty()) decision = ExpireAbandonedJob(state, now);
    if (decision.events.empty()) decision = ReleaseBoundWorkers(state, now);
    if (decision.events.empty()) decision = ForgetOldJob(state, now);
    if (decision.events.empty()) decision = RenewModels(state, now);
    if (decision.events.empty()) decision = ReleaseMembers(state, now);
    if (decision.events.empty()) decision = DrainFailingWorker(state, now);
    if (decision.events.empty()) decision = RecruitSuccessor(state, now);
    if (decision.events.empty()) decision = Place(state, now);
    if (decision.events.empty()) decision = YieldWorkers(state, now);
    if (decision.events.empty()) decision = Admit(state, now);
    if (decision.events.empty()) decision = RegroupUnmet(state, now);
    if (decision.events.empty()) decision = Recruit(state, now);
    if (decision.events.empty()) decision = ResizeByRestart(state, now);
    if (decision.events.empty()) decision = DeclareReady(state, now);
    if (decision.events.empty()) decision = JudgePace(state, now);
    if (decision.events.empty()) decision = SetAsideStalling(state, now);
    if (decision.events.empty()) decision = Retune(state, now);
    if (decision.events.empty()) decision = ShowProgress(state, now);
    if (decision.events.empty() && IsLarge(state))
      decision.events.emplace_back(event::ClusterSwept{now});
    return decision;
  }
  Decision operator()(const input::Recovered&) const { return Recover(state, now); }

  // What follows from a message about a job, by a member of it or by a newcomer.
  template <typename In>
  Decision OfJob(const In& in, absl::FunctionRef<Decision(const Job&, Rank)> by_member,
                 absl::FunctionRef<Decision(const Job&)> by_newcomer) const {
    const Seat seat = SeatOf(state, in.from, in.about);
    if (seat.job == nullptr) return Heard({}, in.from, seat);
    return Heard(seat.rank < 0 ? by_newcomer(*seat.job) : by_member(*seat.job, seat.rank), in.from,
                 seat);
  }
  template <typename In>
  Decision OfMember(const In& in, absl::FunctionRef<Decision(const Job&, Rank)> by_member) const {
    return OfJob(in, by_member, [](const Job&) { return Decision(); });
  }

  // Whatever a worker says, it is alive.
  Decision Heard(Decision decision, const input::Speaker& from, const Seat& seat) const {
    if (const Worker* worker = Live(state, from); worker != nullptr) {
      HearAgain(state, *worker, now, &decision);
      decision.events.push_back(event::WorkerHeard{from.worker_id, now, seat.job != nullptr});
    }
    return decision;
  }
};

}  // namespace

Decision Decide(const ClusterState& state, const Input& input, absl::Time now) {
  return std::visit(Decider{state, now}, input);
}

}  // namespace gg
