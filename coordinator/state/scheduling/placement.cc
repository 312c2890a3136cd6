// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/scheduling/placement.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <tuple>
#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/recovery/holders.h"
#include "coordinator/state/scheduling/rdma_fit.h"
#include "coordinator/state/scheduling/reachability.h"
#include "coordinator/state/scheduling/view_fit.h"
#include "core/first_names.h"

namespace gg {
namespace {

using Group = std::vector<const Worker*>;

// Enough for a Pod and its volume to move to another node.
constexpr absl::Duration kSuccessorTimeout = absl::Minutes(5);

// Enough to open a port.
constexpr absl::Duration kUnreachableTimeout = absl::Minutes(1);
constexpr uint32_t kNoLauncherRank = std::numeric_limits<uint32_t>::max();

uint32_t RankInLabel(const Worker* worker, const char* name) {
  const auto label = worker->info.topology.find(name);
  uint32_t rank = 0;
  const bool has = label != worker->info.topology.end() && absl::SimpleAtoi(label->second, &rank);
  return has ? rank : kNoLauncherRank;
}

uint32_t LauncherRank(const Worker* worker) {
  return RankInLabel(worker, "launcher-rank");
}

// Puts workers with a launcher's rank first, in its order, and drops those above a missing rank.
void OrderByLauncherRank(Group* group) {
  // `ggctl local run` replaces no lost worker, so its label only orders.
  std::ranges::stable_sort(*group, {}, [](const Worker* worker) {
    return std::pair(LauncherRank(worker), RankInLabel(worker, "local-rank"));
  });
  uint32_t missing = 0;
  for (const Worker* const worker : *group) missing += LauncherRank(worker) == missing ? 1 : 0;
  std::erase_if(*group, [&](const Worker* worker) {
    return LauncherRank(worker) > missing && LauncherRank(worker) != kNoLauncherRank;
  });
}

void SortByOrder(Group* group) {
  std::sort(group->begin(), group->end(),
            [](const Worker* a, const Worker* b) { return a->order < b->order; });
}

std::map<std::string, Group> IdleByTransport(const ClusterState& state, absl::Time now) {
  std::map<std::string, Group> idle;
  for (const auto& [id, worker] : state.workers) {
    if (!worker.job_id.empty() || state.drained.contains(id) || worker.departing.has_value())
      continue;
    // When many die at once, each would cost a job one of its few attempts to start.
    if (IsLarge(state) && now - worker.last_heartbeat > state.options.lease / 2) continue;
    idle[worker.info.transport].push_back(&worker);
  }
  for (auto& [transport, group] : idle) SortByOrder(&group);
  return idle;
}

// Registered workers that may run the job by transport, idle and busy, without the drained ones.
std::map<std::string, size_t> CountByTransport(const ClusterState& state, const JobSpec& spec) {
  std::map<std::string, size_t> count;
  for (const auto& [id, worker] : state.workers) {
    if (!state.drained.contains(id))
      count[worker.info.transport] += MayRun(worker.info, spec) ? 1 : 0;
  }
  return count;
}

// RDMA is no transport of a worker but something that it may have beside any.
bool CanUse(const Job& job, const std::string& transport) {
  const std::string& wanted = job.spec.workers.transport;
  return wanted == "auto" || wanted == "rdma" || wanted == transport;
}

// Those of `idle` that the job can use. One that demands RDMA leaves out who has none, unless too few have it and nobody new comes:
// then it takes all, and ends with the reason (Start).
Group Usable(const ClusterState& state, const Job& job, Group idle, bool settled, absl::Time now) {
  const size_t needed = WorkersNeeded(job, now);
  std::erase_if(idle, [&](const Worker* w) { return !MayRun(w->info, job.spec); });
  // Other jobs leave to script jobs what they can.
  std::stable_partition(idle.begin(), idle.end(),
                        [](const Worker* w) { return !w->info.runs_scripts; });
  OrderByLauncherRank(&idle);
  Group usable = idle;
  std::erase_if(usable, [&](const Worker* w) { return job.unfit.contains(w->info.worker_id); });
  if (usable.size() < std::min<size_t>(idle.size(), needed)) {
    // It rather waits for busy workers than fail again.
    const size_t busy = std::ranges::count_if(state.workers, [&](const auto& w) {
      return !w.second.job_id.empty() && MayRun(w.second.info, job.spec) &&
             !job.unfit.contains(w.first) && !state.drained.contains(w.first);
    });
    if (usable.size() + busy < needed) usable = idle;
  }
  if (!DemandsRdma(job.spec)) return usable;
  const size_t able = std::count_if(state.workers.begin(), state.workers.end(), [&](const auto& w) {
    return HasRdma(w.second.info) && MayRun(w.second.info, job.spec);
  });
  if (settled && able < needed) return usable;
  std::erase_if(usable, [](const Worker* worker) { return !HasRdma(worker->info); });
  return usable;
}

bool HasWaitingJob(const ClusterState& state) {
  const auto waits = [](const auto& entry) { return entry.second.state == JobState::kPending; };
  return std::ranges::any_of(state.jobs, waits);
}

// What keeps workers for waiting jobs.
struct Claims {
  // CountByTransport, by what waiting jobs need of a worker.
  using Key = std::tuple<bool, bool, std::string>;
  std::map<Key, std::map<std::string, size_t>> registered;
  std::set<std::string> with_bound_workers;  // names of jobs
  bool settled = false;  // until then more workers may come for a job than are there now
  absl::Time now;

  Claims(const ClusterState& state, absl::Time time)
      : settled(time - state.last_registration >= state.options.settle), now(time) {
    if (!HasWaitingJob(state)) return;
    for (const auto& [id, worker] : state.workers) {
      if (!worker.info.bound_job.empty()) with_bound_workers.insert(worker.info.bound_job);
    }
    for (const auto& [number, job] : state.jobs) {
      if (job.state == JobState::kPending && !registered.contains(Needs(job)))
        registered[Needs(job)] = CountByTransport(state, job.spec);
    }
  }
  Key Needs(const Job& job) const {
    return {job.spec.runs_script(), job.spec.workers.dedicated,
            with_bound_workers.contains(job.spec.name) ? job.spec.name : ""};
  }
  const std::map<std::string, size_t>& RegisteredFor(const Job& job) const {
    return registered.at(Needs(job));
  }
  bool Holds(const Job& job, const std::string& transport) const {
    return CanUse(job, transport) &&
           (!settled || RegisteredFor(job).at(transport) >= WorkersNeeded(job, now));
  }
  // Takes out of `idle`, whose transport the waiting job holds, what it could use.
  static void Take(const Job& job, Group* idle) {
    std::erase_if(*idle, [&](const Worker* worker) {
      return MayRun(worker->info, job.spec) && (!DemandsRdma(job.spec) || HasRdma(worker->info));
    });
  }
};

// Of the registered workers, counted once for all waiting jobs.
struct Census {
  size_t busy = 0, run_scripts = 0;
  size_t bound = 0;                  // to one job
  size_t busy_in_pool = 0;           // busy, and not bound
  bool lacks_launcher_rank = false;  // among the idle ones
  Group with_saved_models;

  explicit Census(const ClusterState& state) {
    Group idle;
    for (const auto& [id, worker] : state.workers) {
      if (worker.job_id.empty()) idle.push_back(&worker);
      bound += worker.info.bound_job.empty() ? 0 : 1;
      busy_in_pool += !worker.job_id.empty() && worker.info.bound_job.empty() ? 1 : 0;
      busy += worker.job_id.empty() ? 0 : 1;
      run_scripts += worker.info.runs_scripts ? 1 : 0;
      if (!worker.saved_jobs.empty()) with_saved_models.push_back(&worker);
    }
    OrderByLauncherRank(&idle);
    lacks_launcher_rank = idle.size() + busy < state.workers.size();
  }
};

// A worker that can resume the job from its saved model, an idle one if possible; or null.
const Worker* WithSavedModel(const ClusterState& state, const Census& census, const Job& job) {
  const Worker* found = nullptr;
  for (const Worker* const holder : census.with_saved_models) {
    const Worker& worker = *holder;
    const std::string& id = worker.info.worker_id;
    if (!worker.saved_jobs.contains(job.id) || state.drained.contains(id) ||
        job.unfit.contains(id) || !MayRun(worker.info, job.spec))
      continue;
    if (worker.job_id.empty()) return &worker;
    found = &worker;
  }
  return found;
}

// The worker that has, or may still bring, the job's saved model; "" = none.
std::string AwaitedWorker(const ClusterState& state, const Census& census, const Job& job,
                          absl::Time now) {
  if (const Worker* const holder = WithSavedModel(state, census, job))
    return holder->info.worker_id;
  const bool may_come =
      !state.workers.contains(job.saved_by) && now < job.waits_since + kSuccessorTimeout;
  return may_come ? job.saved_by : "";
}

Decision Start(const ClusterState& state, const Job& job, const Group& idle, absl::Time now) {
  Decision decision;
  decision.job_id = job.id;
  event::JobAssigned assigned;
  assigned.job_id = job.id;
  assigned.time = now;
  assigned.view = state.last_view + 1;
  const size_t size = std::min(idle.size(), static_cast<size_t>(job.spec.workers.max));
  std::vector<const WorkerInfo*> members;
  for (size_t rank = 0; rank < size; ++rank) {
    assigned.members.push_back(idle[rank]->info);
    members.push_back(&idle[rank]->info);
  }
  // A job that resumes has been down to one worker before.
  const bool resumes = idle.front()->saved_jobs.contains(job.id);
  const ViewFit fit = resumes ? ViewFit() : CheckMembers(job.spec, assigned.members);
  if (!fit.status.ok()) {
    Ending ending;
    ending.failure = fit.status.code();
    ending.note = "WorkersDoNotFit";
    ending.reason = std::string(fit.status.message());
    return EndJob(state, job, ending, now);
  }
  assigned.shared = ShareView(assigned.view, members, {});
  const auto spec = SpecForWorkers(job, size);
  for (size_t rank = 0; rank < size; ++rank) {
    decision.commands.push_back(
        {idle[rank]->session, idle[rank]->info.worker_id,
         command::Assign{job.id, spec, assigned.shared.view, static_cast<Rank>(rank),
                         /*joins=*/false, job.is_first_start(), job.restarts,
                         job.checkpoints.empty() ? "" : job.checkpoints.back().name}});
  }
  std::string without_rdma = WhyNobodyHasRdma(job.spec, assigned.members);
  decision.events.push_back(std::move(assigned));
  const auto note = [&](bool warning, const char* reason, std::string message) {
    decision.events.push_back(
        event::JobNoted{job.id, {now, warning, reason, std::move(message), ""}});
  };
  if (!resumes && !job.saved_by.empty()) {
    note(true, "StartedOver",
         absl::StrCat(
             "the job starts from the beginning: no worker has the model that ", job.saved_by,
             " left with; give workers a persistent volume or set spec.checkpoint.folder"));
  }
  if (job.spec.script.ddp && job.spec.checkpoint.upload && !job.spec.checkpoint.folder.empty() &&
      job.restarts > 0 && job.checkpoints.empty() && job.uploads.empty() &&
      job.spec.checkpoint.resume_job.empty()) {
    note(true, "StartedOver", "the program starts over: none of its saves has been uploaded");
  }
  if (fit.one_group) {
    note(true, "OneGroup",
         absl::StrCat("spec.exchange.schedule: all ", CountWorkers(size), " have the same label ",
                      job.spec.exchange.topology,
                      ": they are one group, in which every step is an all-reduce"));
  }
  if (job.spec.script.ddp && size > 1 && std::ranges::any_of(members, [](const WorkerInfo* member) {
        return AnnouncesNat(EndpointOf(*member));
      })) {
    note(true, "BehindNat",
         "torch's process group needs direct connections on ports of its own, and these workers "
         "reach each other through NAT: connect them with WireGuard or Tailscale");
  }
  if (!without_rdma.empty()) note(false, "NoRdma", std::move(without_rdma));
  decision.log.push_back(absl::StrCat(Describe(job), " STARTING on ", CountWorkers(size),
                                      " as view ", state.last_view + 1));
  return decision;
}

struct StartAttempt {
  Decision decision;
  std::string awaited = {};   // why the decision is empty
  bool holds_workers = true;  // against later jobs
};

// `idle` are enough by number.
StartAttempt TryStart(const ClusterState& state, const Census& census, const Job& job, Group idle,
                      absl::Time now) {
  // A new assignment would cut the last save short.
  if (const std::vector<std::string> ids = DeliveringWorkers(state, job);
      (job.spec.script.ddp || !job.spec.checkpoint.folder.empty()) && !ids.empty())
    return {{}, "waiting for the program to stop, and for its last save, on " + FirstNames(ids, 3)};
  const auto is_delivering = [&](const Worker* worker) { return IsDeliveringSave(state, *worker); };
  if (std::erase_if(idle, is_delivering) > 0 && std::ssize(idle) < job.spec.workers.max)
    return {{}, "waiting for workers that are still stopping another job"};
  Screening screening = ScreenWorkers(state, job, idle, now);
  if (screening.waits || !screening.decision.events.empty())
    return {std::move(screening.decision), "checking that the workers reach each other"};
  if (screening.reachable.size() < WorkersNeeded(job, now)) {
    Ending ending;
    ending.failure = absl::StatusCode::kUnavailable;
    ending.note = kWorkerUnreachable;
    ending.reason =
        absl::StrCat("the job needs ", CountWorkers(WorkersNeeded(job, now)), " and can use ",
                     screening.reachable.size(), ": ", screening.obstacle);
    // A job that has trained is worth any wait.
    const bool may_get_more = census.busy_in_pool > 0 && !job.spec.workers.dedicated;
    if (job.is_first_start() && !may_get_more && now >= screening.since + kUnreachableTimeout)
      return {EndJob(state, job, ending, now)};
    return {{}, ending.reason, /*holds_workers=*/false};
  }
  HolderSearch search = SeekHolders(state, job, screening.reachable, now);
  if (!search.awaited.empty()) return {std::move(search.decision), std::move(search.awaited)};
  return {Start(state, job, screening.reachable, now)};
}

// "" when there are as many workers as the job needs, or none for anybody.
std::string TooFew(const std::map<std::string, size_t>& registered, const Job& job,
                   absl::Time now) {
  size_t most = 0;
  for (const auto& [transport, count] : registered) {
    if (CanUse(job, transport)) most = std::max(most, count);
  }
  if (job.spec.workers.dedicated || most == 0 || most >= WorkersNeeded(job, now)) return "";
  return absl::StrCat("; only ", most, " registered: later jobs go first until ",
                      WorkersNeeded(job, now), " are");
}

// "" unless workers that refuse scripts may be why the job waits.
std::string NeedsScriptWorkers(const ClusterState& state, const Census& census, const Job& job) {
  const auto able = census.run_scripts;
  if (!job.spec.runs_script() || able == state.workers.size()) return "";
  const auto is_own_and_refuses = [&](const auto& entry) {
    return entry.second.info.bound_job == job.spec.name && !entry.second.info.runs_scripts;
  };
  if (job.spec.workers.dedicated && std::ranges::none_of(state.workers, is_own_and_refuses))
    return "";
  return absl::StrCat("; a script job needs workers started with `gg-worker --allow-scripts` (",
                      able, " of ", state.workers.size(), " registered)");
}

std::string Explain(const ClusterState& state, const Census& census, const Job& job,
                    const std::string& transport, size_t idle, absl::Time now) {
  const WorkersSpec& want = job.spec.workers;
  const size_t needed = WorkersNeeded(job, now);
  const std::string over = absl::StrCat(
      "transport ", transport.empty() || DemandsRdma(job.spec) ? want.transport : transport);
  if (idle >= needed) {
    return absl::StrCat(idle, " of at most ", want.max, " workers are idle (", over,
                        "): starts once no new worker has arrived for ",
                        absl::FormatDuration(state.options.settle));
  }
  const char* const launcher =
      census.lacks_launcher_rank ? "; others wait for a lower rank of their launcher" : "";
  if (want.dedicated) {
    return absl::StrCat("waiting for workers: ", idle, " idle, ", needed,
                        " needed; it takes only its own (gg-worker --job ", job.spec.name, ")",
                        launcher);
  }
  return absl::StrCat("waiting for workers: ", idle, " idle, ", needed, " needed (", over, "), ",
                      census.busy_in_pool, " busy with other jobs",
                      census.bound > 0 ? absl::StrCat(", ", census.bound, " bound to one job") : "",
                      launcher);
}

}  // namespace

std::vector<const Worker*> Spare(const ClusterState& state, absl::Time now) {
  const Claims claims(state, now);
  Group spare;
  for (auto& [transport, idle] : IdleByTransport(state, now)) {
    for (const auto& [number, job] : state.jobs) {
      if (job.state == JobState::kPending && claims.Holds(job, transport)) Claims::Take(job, &idle);
    }
    spare.insert(spare.end(), idle.begin(), idle.end());
  }
  SortByOrder(&spare);
  return spare;
}

std::vector<Shortage> Shortages(const ClusterState& state, absl::Time now) {
  const Claims claims(state, now);
  std::vector<Shortage> shortages;
  if (claims.registered.empty() || !claims.settled) return shortages;
  std::map<std::string, Group> idle = IdleByTransport(state, now);
  for (const auto& [transport, registered] : claims.registered.begin()->second) {
    for (const auto& [number, job] : state.jobs) {
      if (job.state != JobState::kPending || !job.saved_by.empty() || job.spec.workers.dedicated ||
          !claims.Holds(job, transport))
        continue;
      const size_t usable = Usable(state, job, idle[transport], claims.settled, now).size();
      if (usable < WorkersNeeded(job, now))
        shortages.push_back({&job, transport, WorkersNeeded(job, now) - usable});
      break;
    }
  }
  return shortages;
}

bool ServesOneScript(const WorkerInfo& worker) {
  return worker.topology.contains("launcher-rank");
}

Decision Place(const ClusterState& state, absl::Time now) {
  if (!HasWaitingJob(state)) return {};
  const Census census(state);
  const std::map<std::string, Group> idle = IdleByTransport(state, now);
  const Claims claims(state, now);
  std::vector<const Job*> waiting;
  Decision explained;
  for (const auto& [number, job] : state.jobs) {
    if (job.state != JobState::kPending) continue;
    if (const std::string awaited = AwaitedWorker(state, census, job, now); !awaited.empty()) {
      // Alone, so that it needs no agreement on the model: the others join.
      const Worker* const holder = WithSavedModel(state, census, job);
      if (holder != nullptr && holder->job_id.empty()) return Start(state, job, {holder}, now);
      const std::string reason =
          absl::StrCat("waiting for worker ", awaited, " and the model that it saved");
      if (reason != job.reason)
        explained.events.emplace_back(event::PendingExplained{job.id, reason});
      continue;
    }
    // The largest group that the job can use and no earlier job waits for.
    std::optional<std::pair<std::string, Group>> best;
    const Job* behind = nullptr;
    for (const auto& candidate : idle) {
      if (!CanUse(job, candidate.first)) continue;
      Group usable = Usable(state, job, candidate.second, claims.settled, now);
      const bool is_selective =
          job.spec.runs_script() || job.spec.workers.dedicated || census.bound > 0;
      if (usable.empty() && is_selective) continue;
      const auto earlier = std::find_if(waiting.begin(), waiting.end(), [&](const Job* other) {
        if (!claims.Holds(*other, candidate.first)) return false;
        Claims::Take(*other, &usable);
        return usable.empty();
      });
      if (earlier != waiting.end()) {
        behind = *earlier;
        continue;
      }
      if (!best.has_value() || usable.size() > best->second.size()) {
        best.emplace(candidate.first, std::move(usable));
      }
    }
    const size_t count = best.has_value() ? best->second.size() : 0;
    const bool full = count >= static_cast<size_t>(std::max<int64_t>(job.spec.workers.max, 1));
    const bool enough = count >= WorkersNeeded(job, now);
    if (full || (enough && claims.settled)) {
      StartAttempt attempt = TryStart(state, census, job, best->second, now);
      if (!attempt.decision.events.empty()) return std::move(attempt.decision);
      if (attempt.awaited != job.reason)
        explained.events.emplace_back(event::PendingExplained{job.id, attempt.awaited});
      if (attempt.holds_workers) waiting.push_back(&job);
      continue;
    }
    std::string reason =
        !best.has_value() && behind != nullptr
            ? absl::StrCat("queued behind job ", behind->spec.name, " (", behind->id, ")")
            : Explain(state, census, job, best.has_value() ? best->first : "", count, now);
    if (claims.settled) absl::StrAppend(&reason, TooFew(claims.RegisteredFor(job), job, now));
    if (!enough) absl::StrAppend(&reason, NeedsScriptWorkers(state, census, job));
    if (reason != job.reason) explained.events.push_back(event::PendingExplained{job.id, reason});
    waiting.push_back(&job);
  }
  return explained;
}

}  // namespace gg
