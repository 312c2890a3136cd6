// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/members/scaling.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/newcomers.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/scheduling/placement.h"
#include "coordinator/state/scheduling/rdma_fit.h"
#include "coordinator/state/scheduling/view_fit.h"
#include "core/spec/validate.h"

namespace gg {
namespace {

using Leavers = std::vector<std::pair<Rank, std::string>>;

// Whom the job is to go on without, the last rank first, and why.
Leavers NotWanted(const ClusterState& state, const Job& job) {
  std::vector<Rank> members = Remaining(job, -1);
  Leavers leavers;
  const auto may_leave = [&] { return members.size() > LeastLeft(job.spec); };
  for (size_t i = members.size(); i > 0 && !state.drained.empty() && may_leave(); --i) {
    const Rank rank = members[i - 1];
    const auto drained = state.drained.find(job.members[rank].worker.worker_id);
    if (drained == state.drained.end()) continue;
    members.erase(members.begin() + static_cast<std::ptrdiff_t>(i - 1));
    leavers.emplace_back(rank, drained->second);
  }
  while (members.size() > static_cast<size_t>(job.spec.workers.max) && may_leave()) {
    leavers.emplace_back(members.back(),
                         absl::StrCat("the job allows at most ", job.spec.workers.max, " now"));
    members.pop_back();
  }
  return leavers;
}

// A joining worker gets the model from those who are there. A DDP program restarts (resizing.h).
bool MayShrink(const Job& job) {
  return !job.spec.script.ddp && job.state == JobState::kRunning && !IsUnsettled(job) &&
         CountWithModel(job, -1) == CountRemaining(job, -1);
}

Decision Release(const ClusterState& state, const Job& job, const Leavers& leavers,
                 absl::Time now) {
  Regrouping how;
  std::vector<std::string> names;
  for (const auto& [rank, why] : leavers) {
    how.leavers.push_back({rank, MemberPhase::kStopped, why});
    names.push_back(absl::StrCat(Describe(job, rank), " leaves: ", why));
    how.worker_id = job.members[rank].worker.worker_id;
  }
  if (names.size() > 1) how.worker_id.clear();
  how.change = ViewChange::kLeft;
  how.note = "WorkerReleased";
  how.message = ListSome(job, names, ", ");
  Decision decision = Regroup(state, job, how, now);
  for (const Leaver& leaver : how.leavers) {
    Tell(state, job.members[leaver.rank].worker.worker_id,
         command::Stop{.job_id = job.id, .reason = leaver.reason, .others_continue = true},
         &decision);
  }
  return decision;
}

// Returns up to `wanted` members above the job's minimum that the waiting job could use.
Leavers SurplusFor(const Job& job, const Shortage& shortage, size_t wanted) {
  // Nobody can join a script's later training.
  if (!MayShrink(job) || job.spec.workers.lost != "continue" || TrainingOf(job) > 0 ||
      job.pause.has_value())
    return {};
  const size_t least = std::max(LeastToStart(job.spec), LeastLeft(job.spec));
  if (CountRemaining(job, -1) <= least) return {};
  wanted = std::min(wanted, CountRemaining(job, -1) - least);
  const JobSpec& waiting = shortage.job->spec;
  const std::vector<Rank> members = Remaining(job, -1);
  Leavers leavers;
  std::vector<WorkerInfo> staying;
  for (auto rank = members.rbegin(); rank != members.rend(); ++rank) {
    const WorkerInfo& worker = job.members[*rank].worker;
    const bool is_useful = worker.transport == shortage.transport && MayRun(worker, waiting) &&
                           !ServesOneScript(worker) && (!DemandsRdma(waiting) || HasRdma(worker));
    if (is_useful && leavers.size() < wanted && job.members[*rank].phase == MemberPhase::kRunning) {
      leavers.emplace_back(*rank, absl::StrCat("job ", waiting.name, " is waiting for workers"));
    } else {
      staying.push_back(worker);
    }
  }
  return CheckNewMembers(job.spec, staying).ok() ? leavers : Leavers();
}

}  // namespace

Decision Scale(const ClusterState& state, const input::ScaleJob& in, absl::Time now) {
  const Job* job = FindJob(state, in.name);
  if (job == nullptr) return Refusal(NoSuchJob(in.name));
  if (IsFinal(job->state)) {
    return Refusal(absl::FailedPreconditionError(
        absl::StrCat("job ", job->spec.name, " has finished: ", Name(job->state))));
  }
  JobSpec spec = job->spec;
  spec.workers.min = in.min.value_or(spec.workers.min);
  spec.workers.max = in.max.value_or(spec.workers.max);
  if (const auto errors = Validate(spec); !errors.empty()) return Refusal(ToStatus(errors));
  Decision decision;
  decision.job_id = job->id;
  if (spec == job->spec) return decision;
  decision.events.push_back(event::JobScaled{job->id, now, spec.workers.min, spec.workers.max});
  decision.log.push_back(absl::StrCat(Describe(*job), " may have ", spec.workers.min, " to ",
                                      spec.workers.max, " workers"));
  return decision;
}

Decision Drain(const ClusterState& state, const input::DrainWorker& in, absl::Time now) {
  const bool drained = state.drained.contains(in.worker_id);
  if (!state.workers.contains(in.worker_id) && !(in.take_back && drained)) {
    return Refusal(absl::NotFoundError(absl::StrCat("no worker ", in.worker_id, " is registered")));
  }
  Decision decision;
  if (drained != in.take_back) return decision;  // as it is
  const std::string why = absl::StrCat("drained", in.reason.empty() ? "" : ": ", in.reason);
  decision.events.push_back(event::WorkerDrained{in.worker_id, now, in.take_back ? "" : why});
  decision.log.push_back(absl::StrCat("worker ", in.worker_id,
                                      in.take_back ? " can take jobs again" : " is ",
                                      in.take_back ? "" : why));
  return decision;
}

Decision ReleaseMembers(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!MayShrink(job)) continue;
    for (const auto& [id, newcomer] : job.newcomers) {
      const auto drained = state.drained.find(id);
      if (drained != state.drained.end()) {
        return DismissAndTell(state, job, id, drained->second, now);
      }
    }
    if (const Leavers leavers = NotWanted(state, job); !leavers.empty())
      return Release(state, job, leavers, now);
  }
  return {};
}

Decision YieldWorkers(const ClusterState& state, absl::Time now) {
  for (const Shortage& shortage : Shortages(state, now)) {
    size_t missing = shortage.missing;
    for (auto job = state.jobs.rbegin(); job != state.jobs.rend(); ++job) {
      const Leavers leavers = SurplusFor(job->second, shortage, missing);
      missing -= leavers.size();
      // The next Ticks release the others that were counted.
      if (missing == 0) return Release(state, job->second, leavers, now);
    }
  }
  return {};
}

}  // namespace gg
