// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/membership.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/newcomers.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/members/revocation.h"
#include "coordinator/state/policy/worker_lost.h"
#include "core/status.h"
#include "core/worker_id.h"

namespace gg {
namespace {

using Way = WorkerLoss::Way;

// What becomes of its job.
Decision LeaveJob(const ClusterState& state, const Worker& worker, Way way, const std::string& how,
                  absl::Time now) {
  const Job* job = FindJobById(state, worker.job_id);
  if (job == nullptr) return {};
  const std::string& id = worker.info.worker_id;
  if (job->newcomers.contains(id)) return Dismiss(state, *job, id, how, now, way != Way::kLeft);
  const Rank rank = RankOf(*job, id);
  if (rank < 0 || job->members[rank].finished.has_value()) return {};
  return LoseWorker(state, *job,
                    {.rank = rank, .way = way, .how = how, .saves = worker.departing.has_value()},
                    now);
}

Decision Remove(const ClusterState& state, const Worker& worker, Way way, const std::string& how,
                absl::Time now) {
  Decision decision = LeaveJob(state, worker, way, how, now);
  decision.events.push_back(event::WorkerLeft{worker.info.worker_id});
  const std::string line = absl::StrCat("worker ", worker.info.worker_id,
                                        way == Way::kLeft ? " left: " : " was lost: ", how);
  decision.log.insert(decision.log.begin(), line);  // the cause first
  return decision;
}

// For how long nothing has been heard of any member of the worker's job.
absl::Duration SilenceOfAll(const ClusterState& state, const Worker& worker, absl::Time now) {
  const Job* job = FindJobById(state, worker.job_id);
  if (job == nullptr || !Trains(job->state)) return absl::ZeroDuration();
  absl::Time heard = worker.last_heartbeat;
  if (IsLarge(*job)) return now - std::max(heard, job->digest.heard);
  for (const Worker* const member : RemainingWorkers(state, *job))
    heard = std::max(heard, member->last_heartbeat);
  return now - heard;
}

// Then nobody could go on without the worker, and it may well be the way to them all: they are waited for as after a restart of the
// coordinator. Half a lease, for not all are silent from the same moment on.
bool AreAllSilent(const ClusterState& state, const Worker& worker, absl::Time now) {
  return SilenceOfAll(state, worker, now) > state.options.lease / 2;
}

// Whether heartbeats were missed. Half a lease may be no more than the time between two.
bool MissesHeartbeats(const ClusterOptions& options, absl::Duration silence) {
  return silence > std::max(options.lease / 2, 1.5 * options.heartbeat);
}

absl::Duration StallTimeout(const ClusterState& state, const Job& job) {
  return 2 * state.options.lease + CrowdAllowance(job.members.size());
}

// Whether half of the members at least are here, could go on by themselves, and have only sent heartbeats for two leases. Those who wait
// for an absent one in a muster or a roll call do not know who is missing, and what they had told of it may have died with a coordinator.
bool IsStalled(const ClusterState& state, const Job& job) {
  const std::vector<Rank> with_model = WithModel(job, -1);
  size_t waiting = 0;
  for (const Rank rank : with_model) {
    const auto member = state.workers.find(job.members[rank].worker.worker_id);
    if (member == state.workers.end() || member->second.session == 0) continue;
    const Worker& worker = member->second;
    if (worker.last_heartbeat - worker.last_report <= StallTimeout(state, job)) return false;
    ++waiting;
  }
  return waiting >= LeastLeft(job.spec) && 2 * waiting >= with_model.size();
}

using StalledJobs = std::map<const Job*, bool>;  // IsStalled, once for all absent members

bool HoldsOthersUp(const ClusterState& state, const Worker& absent, absl::Time now,
                   StalledJobs* stalled) {
  const Job* job = FindJobById(state, absent.job_id);
  if (job == nullptr || job->spec.workers.lost != "continue" ||
      now - absent.last_heartbeat <= StallTimeout(state, *job)) {
    return false;
  }
  // After its steps a script may evaluate or save for long, and its worker reports nothing.
  if (job->spec.runs_script() && job->state == JobState::kCompleting) return false;
  if (!IsRemaining(*job, RankOf(*job, absent.info.worker_id))) return false;
  const auto [known, is_new] = stalled->try_emplace(job);
  if (is_new) known->second = IsStalled(state, *job);
  return known->second;
}

// Returns whether a silent member may only have lost its path to the coordinator, in a job that
// would have to restart without it. No rank of a DDP program takes a step without the others.
bool MayStillTrain(const ClusterState& state, const Worker& worker, absl::Time now) {
  constexpr absl::Duration kShortOutage = absl::Seconds(10);
  constexpr absl::Duration kLongestOutage = absl::Minutes(10);
  constexpr int kMissedSteps = 3;
  const Job* const job = FindJobById(state, worker.job_id);
  const absl::Duration silence = now - worker.last_heartbeat;
  if (job == nullptr || !Trains(job->state) || job->complaint.has_value() ||
      worker.missed >= worker.last_heartbeat || silence > kLongestOutage)
    return false;
  const Rank rank = RankOf(*job, worker.info.worker_id);
  if (!IsRemaining(*job, rank)) return false;
  if (!job->spec.script.ddp) {
    const size_t others = CountRemaining(*job, rank);
    return others > 0 && others < LeastLeft(job->spec) && silence < kShortOutage;
  }
  const ProgressReport& last = job->members[rank].progress;
  const absl::Duration step = absl::Seconds(last.step_seconds + last.step_wait_seconds);
  return std::min(silence, now - job->digest.stepped) < std::max(kShortOutage, kMissedSteps * step);
}

// Why the worker counts as lost by now; "" = it does not.
std::string WhyLost(const ClusterState& state, const Worker& worker, absl::Time now,
                    StalledJobs* stalled) {
  const ClusterOptions& options = state.options;
  const absl::Duration silent = now - worker.last_heartbeat;
  if ((worker.session == 0 || silent > options.lease) && MayStillTrain(state, worker, now))
    return "";
  const auto all_may_come_back = [&] {
    return silent <= options.comeback && AreAllSilent(state, worker, now);
  };
  if (worker.session == 0) {
    if (worker.missed != absl::InfinitePast() && now >= worker.due_if_missed) {
      return absl::StrCat(worker.absence, ", and a partner cannot reach it either");
    }
    if (HoldsOthersUp(state, worker, now, stalled))
      return absl::StrCat(worker.absence, ", and the others are blocked on it");
    if (now <= worker.due) return "";
    // A proxy that restarts closes all streams too. With checkpoints it costs little to take that for the death of all.
    if (all_may_come_back() && FindJobById(state, worker.job_id)->spec.checkpoint.folder.empty())
      return "";
    return absl::StrCat(worker.absence, ", and it has not come back");
  }
  const absl::Duration lease = state.options.lease;
  if (silent <= lease || all_may_come_back()) return "";
  return absl::StrFormat("no heartbeat for %.1f s (lease %.1f s)", absl::ToDoubleSeconds(silent),
                         absl::ToDoubleSeconds(lease));
}

// Why the worker may not have the id, which `holder` has; OK where it may.
absl::Status CheckHolder(const ClusterState& state, const WorkerInfo& worker, const Worker& holder,
                         absl::Time now) {
  const WorkerInfo& known = holder.info;
  // Who holds one worker's certificate cannot take the place of another.
  if (!known.identity.empty() && known.identity != worker.identity) {
    return absl::PermissionDeniedError(absl::StrCat(
        "worker id ", worker.worker_id, " belongs to the certificate of ", known.identity,
        ", but this certificate belongs to ", worker.identity.empty() ? "nobody" : worker.identity,
        ": give this worker another --worker-id"));
  }
  // Whoever is here and heartbeating stays: a mistaken start must not cost a job. A process that is gone gives its id free when
  // its stream ends, one that is frozen or without power when it has missed heartbeats.
  if (known.incarnation != worker.incarnation && holder.session != 0 &&
      !MissesHeartbeats(state.options, now - holder.last_heartbeat)) {
    return absl::AlreadyExistsError(
        absl::StrCat("worker ", worker.worker_id, " is already registered: host ", known.host,
                     ", pid ", known.pid, "; stop that process or give this one (host ",
                     worker.host, ", pid ", worker.pid, ") another --worker-id"));
  }
  return absl::OkStatus();
}

// The worker has registered again while it is in `job`: what it has missed.
void ComeBack(const ClusterState& state, const Job& job, const input::WorkerRegistered& in,
              absl::Time now, event::WorkerJoined* joined, Decision* decision) {
  const auto tell = [&](Command::Body order) {
    decision->commands.push_back({in.session, in.info.worker_id, std::move(order)});
  };
  joined->job_id = job.id;
  const Rank rank = RankOf(job, in.info.worker_id);
  if (rank >= 0 && job.members[rank].finished.has_value()) {
    if (job.model_writer == in.info.worker_id) tell(command::WriteModel{job.id});
    return;
  }
  const bool knows = in.job_id == job.id && in.view >= job.first_view;
  if (job.state == JobState::kStarting) {
    if (!knows || in.view > job.view)
      tell(command::Assign{job.id, SpecForWorkers(job, job.members.size()), job.shared.view, rank,
                           /*joins=*/false, job.is_first_start(), job.restarts});
  } else if (!knows) {
    // What it has to say of its job, that it is done or has failed, may still be on its way.
    joined->due = now + state.options.lease;
  } else if (rank >= 0 && in.view < job.view) {
    tell(command::NewView{job.id, job.shared.view, rank, /*renew_model=*/false, job.shared.tuning});
  } else if (rank >= 0 && in.view == job.view && job.members[rank].progress.step == 0) {
    tell(command::Begin{job.id, job.view});
  }
}

// The worker is in a view that an earlier process of the coordinator has named and that did not reach the store: all go on in another one,
// whose number nobody has.
Decision NameAnew(const ClusterState& state, const Job& job, const std::string& worker_id,
                  absl::Time now) {
  Regrouping how;
  how.change = ViewChange::kRenewed;
  how.note = "Regrouped";
  how.message = "the last membership change had not been stored when the coordinator stopped";
  how.worker_id = worker_id;
  return Regroup(state, job, how, now);
}

std::string WhyNotIn(const ClusterState& state, const std::string& job_id) {
  const Job* job = FindJobById(state, job_id);
  if (job == nullptr) return "this coordinator does not know the job";
  if (IsFinal(job->state)) return job->reason;
  if (job->state == JobState::kPaused) return "the job is paused";
  return job->state == JobState::kPending ? "the job is waiting for workers again"
                                          : "the job continues without this worker";
}

}  // namespace

void HearAgain(const ClusterState& state, const Worker& worker, absl::Time now,
               Decision* decision) {
  const absl::Duration silence = SilenceOfAll(state, worker, now);
  if (!MissesHeartbeats(state.options, silence)) return;
  const Job& job = *FindJobById(state, worker.job_id);
  const std::vector<const Worker*> members = RemainingWorkers(state, job);
  const absl::Duration lease = state.options.lease;
  // Those without a stream are known to be away, and have their own time to come back, unless that is about over.
  const bool somebody_waits = std::ranges::any_of(members, [&](const Worker* member) {
    return member->session != 0 || member->due < now + lease / 2;
  });
  if (!somebody_waits) return;
  decision->events.push_back(event::LeasesExtended{now, job.id});
  if (silence <= lease) return;
  Record(job,
         {now, true, "HeardAgain",
          absl::StrFormat("none of its workers had sent a heartbeat for %.1f s",
                          absl::ToDoubleSeconds(silence)),
          ""},
         decision);
}

Decision Register(const ClusterState& state, const input::WorkerRegistered& in, absl::Time now) {
  Decision decision;
  const WorkerInfo& info = in.info;
  if (const absl::Status id = CheckWorkerId(info.worker_id); !id.ok()) {
    decision.commands.push_back({in.session, "", command::HangUp{Annotate(id, "register")}});
    return decision;
  }
  if (const absl::Status labels = CheckTopology(info.topology); !labels.ok()) {
    decision.commands.push_back({in.session, "", command::HangUp{Annotate(labels, "register")}});
    return decision;
  }
  const auto old = state.workers.find(info.worker_id);
  if (old != state.workers.end()) {
    if (const absl::Status holder = CheckHolder(state, info, old->second, now); !holder.ok()) {
      decision.commands.push_back({in.session, info.worker_id, command::HangUp{holder}});
      decision.log.push_back(absl::StrCat("refused: ", holder.message()));
      return decision;
    }
  }
  // A lost worker can return only after a view has left it out.
  if (const Job* const was = FindJobById(state, in.job_id);
      was != nullptr && was->state == JobState::kRunning && was->gathered.has_value() &&
      old == state.workers.end()) {
    const Rank rank = RankOf(*was, info.worker_id);
    if (rank >= 0 && was->members[static_cast<size_t>(rank)].dropped) {
      decision.commands.push_back({in.session, "",
                                   command::HangUp{absl::UnavailableError(
                                       "the job's members are about to change: try again")}});
      return decision;
    }
  }
  const Job* job = nullptr;
  if (old != state.workers.end() && old->second.info.incarnation != info.incarnation) {
    const std::string how = absl::StrCat("another process has its id now (pid ", info.pid, ")");
    Worker before = old->second;
    // It saved the model, so it was shut down in order while the coordinator was away.
    const bool saved = in.saved_jobs.contains(before.job_id);
    if (saved) before.departing = DepartureNotice{before.job_id, how};
    decision = Remove(state, before, saved ? Way::kLeft : Way::kLost, how, now);
    Tell(state, info.worker_id, command::HangUp{absl::AlreadyExistsError(how)}, &decision);
  } else if (old != state.workers.end()) {
    job = FindJobById(state, old->second.job_id);
    HearAgain(state, old->second, now, &decision);
    if (old->second.session != 0) {
      decision.commands.push_back(
          {old->second.session, info.worker_id,
           command::HangUp{absl::AbortedError("the same process opened a new control stream")}});
    }
  }
  command::Welcome welcome;
  for (const std::string& id : in.saved_jobs) {
    const Job* const saved = FindJobById(state, id);
    if (saved != nullptr && IsFinal(saved->state)) welcome.ended_jobs.push_back(id);
  }
  decision.commands.push_back({in.session, info.worker_id, std::move(welcome)});
  event::WorkerJoined joined = {info, in.session, now};
  joined.view = in.view;
  joined.awaits_ready = in.awaits_ready;
  joined.saved_jobs = in.saved_jobs;
  joined.held_job = in.held_job;
  const Job* const other = job == nullptr ? FindJobById(state, in.job_id) : nullptr;
  const bool returns = other != nullptr && MayReturn(state, *other, in);
  if (returns) {
    // It trains on until the view that it is a member of again.
    joined.job_id = other->id;
  } else if (!in.job_id.empty() && (job == nullptr || job->id != in.job_id)) {
    decision.commands.push_back(
        {in.session, info.worker_id,
         command::Stop{in.job_id, WhyNotIn(state, in.job_id), other == nullptr}});
  }
  if (job != nullptr) ComeBack(state, *job, in, now, &joined, &decision);
  decision.events.push_back(std::move(joined));
  if (returns) decision.events.push_back(event::MemberReturned{other->id, info, now});
  decision.log.push_back(absl::StrCat(
      "worker ", info.worker_id, job == nullptr && !returns ? " registered" : " came back",
      " (host ", info.host, ", pid ", info.pid, ", transport ", info.transport, ")"));
  if (job == nullptr || in.job_id != job->id || !IsForgotten(job->view, in.view) ||
      !Trains(job->state)) {
    return decision;
  }
  ClusterState after = state;
  for (const Event& event : decision.events) Apply(event, &after);
  return Then(decision, NameAnew(after, *FindJobById(after, job->id), info.worker_id, now));
}

Decision Leave(const ClusterState& state, const Worker& worker, const std::string& reason,
               absl::Time now) {
  return Remove(state, worker, Way::kLeft, reason.empty() ? "it announced its shutdown" : reason,
                now);
}

Decision LeaveItsJob(const ClusterState& state, const Worker& worker, const std::string& reason,
                     absl::Time now) {
  return LeaveJob(state, worker, Way::kLeft, reason, now);
}

Decision Disconnect(const ClusterState& state, const Worker& worker, const std::string& how,
                    absl::Time now) {
  if (worker.job_id.empty()) return Remove(state, worker, Way::kLost, how, now);
  Decision decision;
  // A connection that gives up after a long silence says no more than the silence.
  const absl::Duration patience =
      AreAllSilent(state, worker, now) ? state.options.comeback : state.options.lease;
  decision.events.push_back(event::WorkerAbsent{worker.info, worker.job_id, now,
                                                worker.last_heartbeat + patience, now, how});
  decision.log.push_back(absl::StrCat("worker ", worker.info.worker_id, " is absent: ", how));
  return decision;
}

Decision ExpireLease(const ClusterState& state, absl::Time now) {
  Decision batch;
  StalledJobs stalled;
  for (const auto& [id, worker] : state.workers) {
    Decision decision;
    if (const absl::Status valid = CheckNotRevoked(state, worker.info.identity); !valid.ok()) {
      decision = Remove(state, worker, Way::kLost, "its certificate was revoked", now);
      Tell(state, id, command::HangUp{valid}, &decision);
    } else if (const std::string why = WhyLost(state, worker, now, &stalled); !why.empty()) {
      decision = Remove(state, worker, Way::kLost, why, now);
      Tell(state, id, command::HangUp{absl::DeadlineExceededError(why)}, &decision);
    } else if (worker.session != 0 && now > worker.due) {
      decision = LeaveJob(state, worker, Way::kLost, "it came back without the job", now);
    } else {
      continue;
    }
    if (!AddToBatch(state, std::move(decision), &batch)) break;
  }
  return batch;
}

Decision ExtendLeases(const ClusterState& state, absl::Duration stalled, absl::Time now) {
  Decision decision;
  if (state.workers.empty() || stalled <= state.options.lease / 2) return decision;
  decision.events.push_back(event::LeasesExtended{now});
  decision.log.push_back(absl::StrCat("the coordinator itself stalled for ",
                                      absl::FormatDuration(stalled), ": all leases are renewed"));
  return decision;
}

}  // namespace gg
