// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/policy/worker_lost.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/recovery/checkpoints.h"

namespace gg {
namespace {

using Way = WorkerLoss::Way;

// So often a job whose workers get lost while they prepare is placed anew.
constexpr int kPutBackMax = 3;

std::string Tale(const Job& job, const WorkerLoss& loss) {
  return absl::StrCat(Describe(job, loss.rank),
                      loss.way == Way::kLeft     ? " left"
                      : loss.way == Way::kFailed ? " failed"
                                                 : " was lost",
                      AtStep(job.members[loss.rank]), ": ", loss.how);
}

std::string NoteOf(const WorkerLoss& loss) {
  return loss.way == Way::kLeft     ? "WorkerLeft"
         : loss.way == Way::kFailed ? "WorkerFailed"
                                    : "WorkerLost";
}

MemberPhase PhaseOf(const WorkerLoss& loss) {
  return loss.way == Way::kFailed ? MemberPhase::kFailed : MemberPhase::kLost;
}

// `because`: why the others do not go on, "" = the job does not want it.
Decision End(const ClusterState& state, const Job& job, const WorkerLoss& loss,
             const std::string& because, absl::Time now) {
  Ending ending;
  ending.state = JobState::kFailed;
  ending.failure = loss.code;
  ending.culprit = loss.rank;
  ending.culprit_phase = PhaseOf(loss);
  ending.culprit_reason = loss.how;
  ending.but_not = loss.rank;
  ending.note = NoteOf(loss);
  ending.reason = absl::StrCat(Tale(job, loss), because.empty() ? "" : "; ", because);
  return EndJob(state, job, ending, now);
}

Decision PutBack(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                 absl::Time now) {
  Decision decision;
  decision.job_id = job.id;
  const std::string reason =
      absl::StrCat(Tale(job, loss), "; the job is waiting for workers again");
  const std::string culprit = loss.way == Way::kLeft ? "" : job.members[loss.rank].worker.worker_id;
  decision.events.push_back(event::JobPutBack{job.id, now, reason, culprit,
                                              /*restarts=*/false,
                                              /*unfit=*/loss.way == Way::kFailed});
  StopAll(state, job, reason, loss.rank, &decision);
  decision.log.push_back(absl::StrCat(Describe(job), " PENDING: ", reason));
  return decision;
}

Decision AwaitSavedModel(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                         absl::Time now) {
  Decision decision;
  decision.job_id = job.id;
  const std::string reason = absl::StrCat(
      Tale(job, loss), "; it had the last copy of the model, which it saves for its successor");
  decision.events.emplace_back(event::JobPutBack{
      job.id, now, reason, job.members[loss.rank].worker.worker_id, /*restarts=*/true});
  StopAll(state, job, reason, loss.rank, &decision);
  decision.log.push_back(absl::StrCat(Describe(job), " PENDING: ", reason));
  return decision;
}

// From a checkpoint, or the job ends. `why` the others do not go on, "" = there are none.
Decision BeginAgain(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                    std::string why, absl::Time now) {
  // Who has failed and is there still would fail again; but for one that found nobody with the model.
  const bool would_again =
      loss.way == Way::kFailed && job.members[loss.rank].joined == absl::InfiniteFuture();
  if (would_again || job.spec.checkpoint.folder.empty()) return End(state, job, loss, why, now);
  if (MayRestart(job)) {
    return Restart(state, job, absl::StrCat(Tale(job, loss), why.empty() ? "" : "; ", why),
                   loss.rank, now);
  }
  absl::StrAppend(
      &why, why.empty() ? "" : "; ", "spec.checkpoint.restarts allows ",
      job.spec.checkpoint.restarts,
      " restarts without a new checkpoint: continue in a new job with spec.checkpoint.resume_from");
  return End(state, job, loss, why, now);
}

Decision GoOn(const ClusterState& state, const Job& job, const WorkerLoss& loss, absl::Time now) {
  if (job.state == JobState::kStarting) {
    // That ends by itself: each time there is one worker less to try.
    const bool newly_unfit =
        loss.way == Way::kFailed && !job.unfit.contains(job.members[loss.rank].worker.worker_id);
    if (newly_unfit || loss.way == Way::kLeft || job.put_back < kPutBackMax)
      return PutBack(state, job, loss, now);
    return End(state, job, loss,
               absl::StrCat("the job failed to start for the ", kPutBackMax + 1, "th time"), now);
  }
  if (loss.saves && DependsOnSavedModel(job, loss.rank))
    return AwaitSavedModel(state, job, loss, now);
  const size_t finished = static_cast<size_t>(
      std::count_if(job.members.begin(), job.members.end(),
                    [](const JobMember& member) { return member.finished.has_value(); }));
  const size_t left = Remaining(job, loss.rank).size() + finished;
  if (left > 0 && finished == 0 && WithModel(job, loss.rank).empty()) {
    return BeginAgain(state, job, loss, "no remaining worker has the model", now);
  }
  const size_t least = LeastLeft(job.spec);
  if (left < least) {
    return BeginAgain(state, job, loss,
                      left == 0 ? ""
                                : absl::StrCat(CountWorkers(left), left == 1 ? " is" : " are",
                                               " left, spec.workers.min_left is ", least),
                      now);
  }
  Regrouping how;
  how.change = loss.way == Way::kLeft ? ViewChange::kLeft : ViewChange::kLost;
  how.leavers = {{loss.rank, PhaseOf(loss), loss.how}};
  how.note = NoteOf(loss);
  how.message = Tale(job, loss);
  how.worker_id = job.members[loss.rank].worker.worker_id;
  return Regroup(state, job, how, now);
}

struct Entry {
  absl::string_view name;
  WorkerLostPolicy policy;
};
constexpr Entry kPolicies[] = {
    {"continue", GoOn},
    {"fail", FailJob},
};

}  // namespace

std::string AtStep(const JobMember& member) {
  return member.progress.step == 0 ? "" : absl::StrCat(" at step ", member.progress.step);
}

bool DependsOnSavedModel(const Job& job, Rank rank) {
  // It resumes on one worker, which min_left must allow.
  return Trains(job.state) && LeastLeft(job.spec) == 1 && WithModel(job, rank).empty() &&
         std::ranges::none_of(job.members,
                              [](const JobMember& m) { return m.finished.has_value(); });
}

Decision FailJob(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                 absl::Time now) {
  return End(state, job, loss, "", now);
}

Decision LoseWorker(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                    absl::Time now) {
  const WorkerLostPolicy policy = FindWorkerLostPolicy(job.spec.workers.lost);
  // A name of a newer release, from its store.
  return (policy != nullptr ? policy : FailJob)(state, job, loss, now);
}

WorkerLostPolicy FindWorkerLostPolicy(absl::string_view name) {
  for (const Entry& entry : kPolicies) {
    if (entry.name == name) return entry.policy;
  }
  return nullptr;
}

}  // namespace gg
