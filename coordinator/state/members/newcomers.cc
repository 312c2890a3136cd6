// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/newcomers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "coordinator/state/lifecycle/agreement.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/scheduling/placement.h"
#include "coordinator/state/scheduling/view_fit.h"

namespace gg {
namespace {

std::string Introduce(const WorkerInfo& worker) {
  return absl::StrCat("worker ", worker.worker_id, " (host ", worker.host, ", pid ", worker.pid,
                      ")");
}

// Nobody is about to finish, and no complaint waits for its explanation.
bool IsInFullSwing(const Job& job) {
  return job.state == JobState::kRunning && !job.complaint.has_value() &&
         std::all_of(job.members.begin(), job.members.end(),
                     [](const JobMember& member) { return member.phase == MemberPhase::kRunning; });
}

// Loading data and fetching the model would hardly pay in the last tenth. Not known counts as near.
bool IsNearEnd(const Job& job) {
  const JobProgress& progress = job.progress;
  return progress.total_steps == 0 || progress.step * 10 >= progress.total_steps * 9;
}

bool HasLostMembers(const Job& job) {
  return job.members.size() < LeastToStart(job.spec) ||
         std::ranges::count(job.gone, MemberPhase::kLost, &JobMember::phase) > 0;
}

bool IsDeparting(const ClusterState& state, const WorkerInfo& info) {
  const auto worker = state.workers.find(info.worker_id);
  return worker != state.workers.end() && worker->second.departing.has_value();
}

// A handover may interrupt the final evaluation, which can outlast the grace period.
bool IsHandingOver(const ClusterState& state, const Job& job) {
  return !job.complaint.has_value() && std::ranges::any_of(WithModel(job, -1), [&](Rank rank) {
    return IsDeparting(state, job.members[rank].worker);
  });
}

// The job's members, but for those that are to leave when others have joined; all who prepare to join it; and `more`.
std::vector<WorkerInfo> Together(const ClusterState& state, const Job& job,
                                 const WorkerInfo& more) {
  std::vector<WorkerInfo> workers;
  for (const Rank rank : Remaining(job, -1)) {
    const WorkerInfo& worker = job.members[rank].worker;
    if (!state.drained.contains(worker.worker_id) && !IsDeparting(state, worker))
      workers.push_back(worker);
  }
  for (const auto& [id, newcomer] : job.newcomers) workers.push_back(newcomer.member.worker);
  workers.push_back(more);
  return workers;
}

bool IsResting(const Job& job, const std::string& worker_id, absl::Time now) {
  const auto rest = job.resting.find(worker_id);
  return rest != job.resting.end() && now < rest->second.until;
}

// Somebody is there from whom a newcomer can get the model.
bool CanShareModel(const ClusterState& state, const Job& job) {
  const std::vector<Rank> ranks = WithModel(job, -1);
  return std::any_of(ranks.begin(), ranks.end(), [&](Rank rank) {
    const auto worker = state.workers.find(job.members[rank].worker.worker_id);
    return worker != state.workers.end() && worker->second.session != 0;
  });
}

// What a member has prepared; null where none has said it since the coordinator restarted.
const PreparedReport* PreparedOf(const Job& job) {
  for (const JobMember& member : job.members) {
    if (member.prepared.has_value()) return &*member.prepared;
  }
  return nullptr;
}

}  // namespace

Decision Dismiss(const ClusterState& state, const Job& job, const std::string& worker_id,
                 const std::string& why, absl::Time now, bool rests) {
  Decision decision;
  decision.job_id = job.id;
  decision.events.push_back(event::NewcomerGone{job.id, worker_id, now, rests});
  Record(job,
         {now, true, "NotJoined",
          absl::StrCat(Introduce(job.newcomers.at(worker_id).member.worker), " cannot join: ", why),
          worker_id},
         &decision);
  return decision;
}

Decision DismissAndTell(const ClusterState& state, const Job& job, const std::string& worker_id,
                        const std::string& why, absl::Time now) {
  Decision decision = Dismiss(state, job, worker_id, why, now);
  Tell(state, worker_id, command::Stop{job.id, why}, &decision);
  return decision;
}

bool MayReturn(const ClusterState& state, const Job& job, const input::WorkerRegistered& in) {
  const std::string& id = in.info.worker_id;
  const bool lost = std::any_of(job.gone.begin(), job.gone.end(), [&](const JobMember& member) {
    return member.worker.worker_id == id && member.phase == MemberPhase::kLost &&
           member.worker.incarnation == in.info.incarnation;
  });
  return lost && job.state == JobState::kRunning && !IsNearEnd(job) &&
         !state.drained.contains(id) && in.view >= job.first_view && in.view < job.view &&
         RankOf(job, id) < 0 &&
         Remaining(job, -1).size() + job.newcomers.size() <
             static_cast<size_t>(job.spec.workers.max) &&
         CheckNewMembers(job.spec, Together(state, job, in.info)).ok();
}

bool HasLost(const Job& job, const std::string& worker_id) {
  return std::ranges::any_of(job.gone, [&](const JobMember& member) {
    return member.worker.worker_id == worker_id && member.phase == MemberPhase::kLost;
  });
}

bool Fits(const ClusterState& state, const Job& job, const Worker& worker) {
  const WorkerInfo& info = worker.info;
  if (!worker.job_id.empty() || worker.departing.has_value() ||
      state.drained.contains(info.worker_id) || !Trains(job.state) || WithModel(job, -1).empty()) {
    return false;
  }
  const std::vector<WorkerInfo> together = Together(state, job, info);
  return together.size() <= static_cast<size_t>(job.spec.workers.max) &&
         RankOf(job, info.worker_id) < 0 &&
         std::ranges::all_of(together, [&](const WorkerInfo& w) { return MayRun(w, job.spec); }) &&
         info.transport == job.members.front().worker.transport &&
         CheckNewMembers(job.spec, together).ok();
}

Decision Invite(const ClusterState& state, const Job& job, const Worker& worker, absl::Time now) {
  Decision decision;
  if (IsResting(job, worker.info.worker_id, now) || !Fits(state, job, worker)) return decision;
  decision.job_id = job.id;
  decision.events.emplace_back(event::NewcomerAssigned{job.id, worker.info, now});
  Tell(state, worker.info.worker_id,
       command::Assign{job.id, SpecFor(worker.info, job.spec), ViewOf(job), -1, /*joins=*/true},
       &decision);
  decision.log.push_back(
      absl::StrCat(Describe(job), ": ", Introduce(worker.info), " prepares to join"));
  return decision;
}

Decision DismissOverdue(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    const absl::Duration timeout = absl::Seconds(job.spec.workers.start_timeout_seconds);
    for (const auto& [id, newcomer] : job.newcomers) {
      if (newcomer.member.phase != MemberPhase::kPreparing || now - newcomer.since < timeout)
        continue;
      return DismissAndTell(
          state, job, id, absl::StrCat("not prepared within ", absl::FormatDuration(timeout)), now);
    }
  }
  return {};
}

Decision EvictUnreachable(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (job.state != JobState::kRunning) continue;
    for (const Rank rank : Remaining(job, -1)) {
      const JobMember& member = job.members[rank];
      const auto worker = state.workers.find(member.worker.worker_id);
      // Without a stream its lease decides.
      if (WithModel(job, rank).empty() || worker == state.workers.end() ||
          worker->second.session == 0 || worker->second.missed < member.joined) {
        continue;
      }
      const std::string& address = member.worker.address;
      return Evict(
          state, job, rank,
          absl::StrCat(Introduce(member.worker), " has to leave: the others cannot reach it at ",
                       address.substr(0, address.find(';')), "; `ggctl doctor --server` says more"),
          now);
    }
  }
  return {};
}

Decision Admit(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    const PreparedReport* const prepared = PreparedOf(job);
    if (job.newcomers.empty() || prepared == nullptr ||
        !(IsInFullSwing(job) || IsHandingOver(state, job)) || !CanShareModel(state, job)) {
      continue;
    }
    Regrouping how;
    std::vector<std::string> names;
    // Who is ready waits a little for others: each new view costs every member a moment.
    bool more = false;
    absl::Time first = now;
    for (const auto& [id, newcomer] : job.newcomers) {
      const auto worker = state.workers.find(id);
      if (newcomer.returns && IsResting(job, id, now)) continue;
      if (newcomer.member.phase != MemberPhase::kReady || worker == state.workers.end() ||
          worker->second.session == 0) {
        more = true;
        continue;
      }
      const std::string difference =
          newcomer.returns ? "" : Difference(job, *prepared, *newcomer.member.prepared);
      if (!difference.empty()) return DismissAndTell(state, job, id, difference, now);
      how.newcomers.push_back(newcomer.member.worker);
      names.push_back(
          absl::StrCat(Introduce(newcomer.member.worker),
                       newcomer.returns ? ", with the progress it made on its own," : ""));
      first = std::min(first, newcomer.since);
    }
    if (names.empty() || (more && now - first < state.options.settle)) continue;
    how.change = ViewChange::kJoined;
    how.note = "WorkerJoined";
    how.message = absl::StrCat(absl::StrJoin(names, ", "), names.size() == 1 ? " joins" : " join");
    if (names.size() == 1) how.worker_id = how.newcomers.front().worker_id;
    return Regroup(state, job, how, now);
  }
  return {};
}

Decision Recruit(const ClusterState& state, absl::Time now) {
  const std::vector<const Worker*> spare = Spare(state, now);
  if (spare.empty()) return {};
  for (const auto& [number, job] : state.jobs) {
    if (!IsInFullSwing(job) || (IsNearEnd(job) && !HasLostMembers(job))) continue;
    for (const Worker* worker : spare) {
      Decision decision = Invite(state, job, *worker, now);
      if (!decision.events.empty()) return decision;
    }
  }
  return {};
}

Decision RecruitSuccessor(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!Trains(job.state)) continue;
    for (const JobMember& gone : job.gone) {
      const auto worker = state.workers.find(gone.worker.worker_id);
      if (gone.phase != MemberPhase::kLost || worker == state.workers.end()) continue;
      Decision decision = Invite(state, job, worker->second, now);
      if (!decision.events.empty()) return decision;
    }
  }
  return {};
}

}  // namespace gg
