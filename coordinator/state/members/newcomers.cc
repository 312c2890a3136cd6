// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/newcomers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/agreement.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/policy/script_failures.h"
#include "coordinator/state/scheduling/placement.h"
#include "coordinator/state/scheduling/reachability.h"
#include "coordinator/state/scheduling/view_fit.h"

namespace gg {
namespace {

// A large job admits nobody while more become ready at shorter intervals, until `settle` is over.
constexpr absl::Duration kJoinQuietTime = absl::Milliseconds(500);

std::string Introduce(const WorkerInfo& worker) {
  return absl::StrCat("worker ", worker.worker_id, " (host ", worker.host, ", pid ", worker.pid,
                      ")");
}

std::string SetUpResults(const Job& job) {
  const auto found = std::ranges::find_if(job.members, [](const JobMember& member) {
    return member.prepared.has_value() && !member.prepared->set_up_results.empty();
  });
  return found == job.members.end() ? "" : found->prepared->set_up_results;
}

// Nobody is about to finish, and no complaint waits for its explanation.
bool IsInFullSwing(const Job& job) {
  return job.state == JobState::kRunning && !IsUnsettled(job) &&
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
  return !IsUnsettled(job) && std::ranges::any_of(WithModel(job, -1), [&](Rank rank) {
    return IsDeparting(state, job.members[rank].worker);
  });
}

// The job's members, but for those that are to leave when others have joined; and all who prepare to join it.
std::vector<WorkerInfo> Together(const ClusterState& state, const Job& job) {
  std::vector<WorkerInfo> workers;
  for (const Rank rank : Remaining(job, -1)) {
    const WorkerInfo& worker = job.members[rank].worker;
    if (!state.drained.contains(worker.worker_id) && !IsDeparting(state, worker))
      workers.push_back(worker);
  }
  for (const auto& [id, newcomer] : job.newcomers) workers.push_back(newcomer.member.worker);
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

bool HasRoom(const Job& job) {
  return CountRemaining(job, -1) + job.newcomers.size() < static_cast<size_t>(job.spec.workers.max);
}

// Whether the worker could join, whoever else does.
bool Suits(const ClusterState& state, const Job& job, const Worker& worker) {
  const WorkerInfo& info = worker.info;
  return worker.job_id.empty() && !worker.departing.has_value() &&
         !state.drained.contains(info.worker_id) && Trains(job.state) &&
         CountWithModel(job, -1) > 0 && RankOf(job, info.worker_id) < 0 &&
         !HasFailedTooOften(job, info.worker_id) && MayRun(info, job.spec) &&
         info.transport == job.members.front().worker.transport;
}

// Those of `suited` that the job takes next: the first that fits, or all at once if that makes the
// job large.
std::vector<const Worker*> ChooseJoiners(const ClusterState& state, const Job& job,
                                         std::vector<const Worker*> suited) {
  // A new script would be in its first training.
  if (suited.empty() || TrainingOf(job) > 0) return {};
  std::vector<WorkerInfo> together = Together(state, job);
  const size_t present = together.size();
  const auto max = static_cast<size_t>(job.spec.workers.max);
  if (present >= max ||
      !std::ranges::all_of(together, [&](const WorkerInfo& w) { return MayRun(w, job.spec); })) {
    return {};
  }
  if (std::min(present + suited.size(), max) <= kMaxSmallSize) {
    for (const Worker* const worker : suited) {
      together.push_back(worker->info);
      if (CheckNewMembers(job.spec, together).ok()) return {worker};
      together.pop_back();
    }
    return {};
  }
  // One without the job's label or kind of RDMA must not keep the others out.
  std::erase_if(suited, [&](const Worker* worker) {
    return !CheckMembers(job.spec, {job.members.front().worker, worker->info}).status.ok();
  });
  suited.resize(std::min(suited.size(), max - present));
  for (const Worker* const worker : suited) together.push_back(worker->info);
  while (!suited.empty() && !CheckNewMembers(job.spec, together).ok()) {
    suited.resize(suited.size() / 2);
    together.resize(present + suited.size());
  }
  return suited;
}

Decision InviteReachable(const ClusterState& state, const Job& job,
                         std::vector<const Worker*> workers, absl::Time now) {
  std::erase_if(workers, [&](const Worker* worker) { return !Suits(state, job, *worker); });
  if (ChooseJoiners(state, job, workers).empty()) return {};
  Screening screening = ScreenWorkers(state, job, std::move(workers), now);
  if (screening.waits || !screening.decision.events.empty()) return std::move(screening.decision);
  return Invite(state, job, std::move(screening.reachable), now);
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
  if (!lost || job.state != JobState::kRunning || IsNearEnd(job) || TrainingOf(job) > 0 ||
      state.drained.contains(id) || in.view < job.first_view || in.view >= job.view ||
      RankOf(job, id) >= 0 || !HasRoom(job)) {
    return false;
  }
  // It has fitted before, and a check for each that returns would cost too much.
  if (IsLarge(job)) return true;
  std::vector<WorkerInfo> together = Together(state, job);
  together.push_back(in.info);
  return CheckNewMembers(job.spec, together).ok();
}

bool HasLost(const Job& job, const std::string& worker_id) {
  return std::ranges::any_of(job.gone, [&](const JobMember& member) {
    return member.worker.worker_id == worker_id && member.phase == MemberPhase::kLost;
  });
}

bool Fits(const ClusterState& state, const Job& job, const Worker& worker) {
  return Suits(state, job, worker) &&
         (IsLarge(job) ? HasRoom(job) : !ChooseJoiners(state, job, {&worker}).empty());
}

Decision Invite(const ClusterState& state, const Job& job, std::vector<const Worker*> workers,
                absl::Time now) {
  std::erase_if(workers, [&](const Worker* worker) {
    return !Suits(state, job, *worker) || IsResting(job, worker->info.worker_id, now);
  });
  workers = ChooseJoiners(state, job, std::move(workers));
  Decision decision;
  if (workers.empty()) return decision;
  decision.job_id = job.id;
  const auto spec = SpecForWorkers(job, job.members.size() + job.newcomers.size() + workers.size());
  std::vector<std::string> names;
  for (const Worker* const worker : workers) {
    decision.events.emplace_back(event::NewcomerAssigned{job.id, worker->info, now});
    command::Assign assign{job.id, spec, job.shared.view, -1, /*joins=*/true};
    assign.set_up_results = SetUpResults(job);
    Tell(state, worker->info.worker_id, std::move(assign), &decision);
    names.push_back(Introduce(worker->info));
  }
  decision.log.push_back(absl::StrCat(Describe(job), ": ", ListSome(job, names, ", "),
                                      names.size() == 1 ? " prepares" : " prepare", " to join"));
  return decision;
}

Decision DismissOverdue(const ClusterState& state, absl::Time now) {
  Decision batch;
  for (const auto& [number, job] : state.jobs) {
    const absl::Duration timeout =
        StartTimeout(job.spec, job.members.size() + job.newcomers.size());
    for (const auto& [id, newcomer] : job.newcomers) {
      if (newcomer.member.phase != MemberPhase::kPreparing || now - newcomer.since < timeout)
        continue;
      const std::string why = absl::StrCat("not prepared within ", absl::FormatDuration(timeout));
      if (!AddToBatch(state, DismissAndTell(state, job, id, why, now), &batch)) return batch;
    }
  }
  return batch;
}

Decision EvictUnreachable(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (job.state != JobState::kRunning || job.gathered.has_value() || CountWithModel(job, -1) == 0)
      continue;
    std::vector<Leaver> leavers;
    for (const Rank rank : Remaining(job, -1)) {
      if (HasModel(job, rank)) continue;
      const JobMember& member = job.members[rank];
      const auto worker = state.workers.find(member.worker.worker_id);
      // Without a stream its lease decides.
      if (worker == state.workers.end() || worker->second.session == 0 ||
          worker->second.missed < member.joined) {
        continue;
      }
      const std::string& address = member.worker.address;
      leavers.push_back(
          {rank, MemberPhase::kStopped,
           absl::StrCat(Introduce(member.worker), " has to leave: the others cannot reach it at ",
                        address.substr(0, address.find(';')), "; `ggctl doctor` says more")});
      if (!IsLarge(job)) break;
    }
    if (!leavers.empty()) return Evict(state, job, leavers, now);
  }
  return {};
}

Decision Admit(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (job.newcomers.empty()) continue;
    const PreparedReport* const prepared = PreparedOf(job);
    if (prepared == nullptr || !(IsInFullSwing(job) || IsHandingOver(state, job)) ||
        !CanShareModel(state, job)) {
      continue;
    }
    Regrouping how;
    std::vector<std::string> names;
    // Who is ready waits a little for others: each new view costs every member a moment.
    bool more = false;
    absl::Time first = now, last = absl::InfinitePast();
    Decision dismissed, warnings;
    const JobMember& typical = TypicalMember(job);
    for (const auto& [id, newcomer] : job.newcomers) {
      const auto worker = state.workers.find(id);
      if (newcomer.returns && IsResting(job, id, now)) continue;
      if (newcomer.member.phase != MemberPhase::kReady || worker == state.workers.end() ||
          worker->second.session == 0) {
        more = true;
        continue;
      }
      std::string difference =
          newcomer.returns ? "" : Difference(job, *prepared, *newcomer.member.prepared);
      const std::string mismatch = Mismatch(newcomer.member, typical);
      if (difference.empty() && job.spec.script.mismatch == "fail") difference = mismatch;
      if (!mismatch.empty() && job.mismatches.size() + warnings.events.size() < kMaxMismatches)
        Record(job, {now, true, kWorkersDiffer, mismatch, id}, &warnings);
      if (!difference.empty()) {
        if (AddToBatch(state, DismissAndTell(state, job, id, difference, now), &dismissed))
          continue;
        break;
      }
      how.newcomers.push_back(newcomer.member.worker);
      names.push_back(absl::StrCat(Introduce(newcomer.member.worker),
                                   newcomer.returns ? " (back with its own progress)" : ""));
      first = std::min(first, newcomer.since);
      last = std::max(last, newcomer.since);
    }
    if (!dismissed.events.empty()) return dismissed;
    more = more || (IsLarge(job) && now < last + kJoinQuietTime);
    if (names.empty() || (more && now - first < state.options.settle)) continue;
    how.change = ViewChange::kJoined;
    how.note = "WorkerJoined";
    how.message = absl::StrCat(ListSome(job, names, ", "), names.size() == 1 ? " joins" : " join");
    if (names.size() == 1) how.worker_id = how.newcomers.front().worker_id;
    return Then(warnings, Regroup(state, job, how, now));
  }
  return {};
}

Decision Recruit(const ClusterState& state, absl::Time now) {
  const std::vector<const Worker*> spare = Spare(state, now);
  if (spare.empty()) return {};
  for (const auto& [number, job] : state.jobs) {
    if (job.spec.script.ddp) continue;  // its world is fixed
    if (!IsInFullSwing(job)) continue;
    std::vector<const Worker*> wanted = spare;
    if (IsNearEnd(job)) {
      // A job of unknown length still tries again those that it has set aside.
      const bool retries =
          job.progress.total_steps == 0 || job.members.size() < LeastLeft(job.spec);
      const bool has_lost = HasLostMembers(job);
      std::erase_if(wanted, [&](const Worker* worker) {
        return !(WasSetAside(job, worker->info.worker_id) ? retries : has_lost);
      });
    }
    Decision decision = InviteReachable(state, job, std::move(wanted), now);
    if (!decision.events.empty()) return decision;
  }
  return {};
}

Decision RecruitSuccessor(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!Trains(job.state)) continue;
    std::vector<const Worker*> successors;
    for (const JobMember& gone : job.gone) {
      const auto worker = state.workers.find(gone.worker.worker_id);
      if (gone.phase != MemberPhase::kLost || worker == state.workers.end()) continue;
      successors.push_back(&worker->second);
    }
    Decision decision = InviteReachable(state, job, std::move(successors), now);
    if (!decision.events.empty()) return decision;
  }
  return {};
}

}  // namespace gg
