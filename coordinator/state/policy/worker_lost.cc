// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/policy/worker_lost.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/members/regroup.h"
#include "coordinator/state/members/set_aside.h"
#include "coordinator/state/policy/restarts.h"

namespace gg {
namespace {

using Way = WorkerLoss::Way;

// Losses are gathered until none has come for the first time, or for the second in all.
constexpr absl::Duration kLossQuietTime = absl::Milliseconds(250);
constexpr absl::Duration kMaxLossGathering = absl::Seconds(2);

std::string NoteOf(const WorkerLoss& loss) {
  return loss.way == Way::kLeft     ? "WorkerLeft"
         : loss.way == Way::kFailed ? "WorkerFailed"
                                    : "WorkerLost";
}

// Workers save them only once the job has ended, when it takes no more events.
std::string WhereReplicasAre(const Job& job, const WorkerLoss& loss) {
  const auto averages = [&](Rank rank) {
    return job.is_trained || job.members[rank].phase == MemberPhase::kFinishing;
  };
  if (job.spec.model.output.empty() || std::ranges::none_of(Remaining(job, loss.rank), averages))
    return "";
  if (!job.spec.script.archive.empty() && loss.way == Way::kFailed && job.spec.model.upload)
    return "; if the script failed after job.finish(), `ggctl model pull` still gets the model";
  std::string path = job.spec.model.output;
  path.insert(std::min(path.rfind('.'), path.size()), ".rank-N");
  return "; a worker that was in the final average saves its own replica as " + path;
}

// `because`: why the others do not go on, "" = the job does not want it.
Decision End(const ClusterState& state, const Job& job, const WorkerLoss& loss,
             const std::string& because, absl::Time now) {
  Ending ending;
  ending.state = JobState::kFailed;
  ending.failure = loss.code;
  ending.culprit = loss.rank;
  ending.culprit_phase = loss.phase();
  ending.culprit_reason = loss.how;
  ending.but_not = loss.rank;
  // INTERNAL may mean that the training has diverged, and such a model is no checkpoint.
  ending.saves = job.spec.script.ddp || loss.way == Way::kLeft ||
                 (job.spec.checkpoint.upload && loss.code != absl::StatusCode::kInternal);
  ending.note = NoteOf(loss);
  ending.reason = absl::StrCat(DescribeLoss(job, loss), because.empty() ? "" : "; ", because,
                               WhereReplicasAre(job, loss));
  return EndJob(state, job, ending, now);
}

Decision PutBack(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                 absl::Time now) {
  Decision decision;
  decision.job_id = job.id;
  const std::string reason =
      absl::StrCat(DescribeLoss(job, loss), "; the job is waiting for workers again");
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
  const std::string reason =
      absl::StrCat(DescribeLoss(job, loss),
                   "; it had the last copy of the model, which it saves for its successor");
  decision.events.emplace_back(event::JobPutBack{
      job.id, now, reason, job.members[loss.rank].worker.worker_id, /*restarts=*/true});
  StopAll(state, job, reason, loss.rank, &decision);
  decision.log.push_back(absl::StrCat(Describe(job), " PENDING: ", reason));
  return decision;
}

// From a checkpoint, or the job ends. `why` the others do not go on, "" = there are none.
Decision BeginAgain(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                    std::string why, absl::Time now) {
  // Who has failed and is there still would fail again; but for one that found nobody with the model,
  // or whose device has failed.
  const bool would_again = loss.way == Way::kFailed && loss.code != absl::StatusCode::kInternal &&
                           job.members[loss.rank].joined == absl::InfiniteFuture();
  const bool is_ddp = job.spec.script.ddp;
  if (!is_ddp && (would_again || job.spec.checkpoint.folder.empty()))
    return End(state, job, loss, why, now);
  const char* const separator = why.empty() ? "" : "; ";
  const std::string limit = ExhaustedLimit(job, CauseOf(loss));
  if (limit.empty()) {
    return Restart(state, job,
                   {CauseOf(loss), absl::StrCat(DescribeLoss(job, loss), separator, why), loss.rank,
                    /*is_unfit=*/loss.code == absl::StatusCode::kInternal},
                   now);
  }
  absl::StrAppend(&why, separator, limit,
                  is_ddp ? "" : ": continue in a new job with spec.checkpoint.resume_from");
  return End(state, job, loss, why, now);
}

// `losses`: one, or those that were gathered and no longer count as remaining.
Decision ContinueWithout(const ClusterState& state, const Job& job,
                         const std::vector<WorkerLoss>& losses, absl::Time now) {
  // One that was lost outright gives the view its name, and lets the job restart.
  const auto outright = std::ranges::find(losses, Way::kLost, &WorkerLoss::way);
  const WorkerLoss& loss = outright != losses.end() ? *outright : losses.front();
  const auto finished = static_cast<size_t>(job.index.finished);
  const size_t left = CountRemaining(job, loss.rank) + finished;
  if (left > 0 && finished == 0 && CountWithModel(job, loss.rank) == 0) {
    return BeginAgain(state, job, loss, "no remaining worker has the model", now);
  }
  const size_t least = LeastLeft(job.spec);
  if (left == 0 || left + CountSetAside(state, job) < least) {
    return BeginAgain(state, job, loss,
                      left == 0 ? ""
                                : absl::StrCat(CountWorkers(left), left == 1 ? " is" : " are",
                                               " left, spec.workers.min_left is ", least),
                      now);
  }
  Regrouping how;
  how.change = loss.way == Way::kLeft ? ViewChange::kLeft : ViewChange::kLost;
  how.note = NoteOf(loss);
  std::vector<std::string> tales;
  for (const WorkerLoss& one : losses) {
    how.leavers.push_back({one.rank, one.phase(), one.how});
    tales.push_back(DescribeLoss(job, one));
  }
  how.message = ListSome(job, tales, "; ");
  if (losses.size() == 1) how.worker_id = job.members[loss.rank].worker.worker_id;
  return Regroup(state, job, how, now);
}

Decision GoOn(const ClusterState& state, const Job& job, const WorkerLoss& loss, absl::Time now) {
  if (job.state == JobState::kStarting) {
    // That ends by itself: each time there is one worker less to try.
    const bool newly_unfit =
        loss.way == Way::kFailed && !job.unfit.contains(job.members[loss.rank].worker.worker_id);
    if (newly_unfit || loss.way == Way::kLeft || job.put_back + 1 < kMaxFutileLosses)
      return PutBack(state, job, loss, now);
    return End(state, job, loss,
               absl::StrCat("the job failed to start for the ", kMaxFutileLosses, "th time"), now);
  }
  if (job.spec.script.ddp) return BeginAgain(state, job, loss, "", now);
  if (loss.saves && DependsOnSavedModel(job, loss.rank))
    return AwaitSavedModel(state, job, loss, now);
  if (!IsLarge(job)) return ContinueWithout(state, job, {loss}, now);
  Decision decision;
  decision.job_id = job.id;
  decision.events.emplace_back(event::LossGathered{job.id, now, loss});
  return decision;
}

bool MayLoseMore(const ClusterState& state, const Job& job, absl::Time now) {
  const GatheredLosses& gathered = *job.gathered;
  if (now < std::min(gathered.last + kLossQuietTime, gathered.first + kMaxLossGathering))
    return true;
  const auto is_suspect = [&](const Worker* worker) {
    return worker->last_heartbeat <= gathered.last && IsSuspect(state, *worker, now);
  };
  return std::ranges::any_of(RemainingWorkers(state, job), is_suspect) &&
         now <= gathered.first + state.options.lease + kLossQuietTime;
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

std::string DescribeLoss(const Job& job, const WorkerLoss& loss) {
  return absl::StrCat(Describe(job, loss.rank),
                      loss.way == Way::kLeft     ? " left"
                      : loss.way == Way::kFailed ? " failed"
                                                 : " was lost",
                      AtStep(job.members[loss.rank]), ": ", loss.how);
}

size_t CountOtherFitWorkers(const ClusterState& state, const Job& job, Rank rank,
                            bool counts_busy) {
  const std::string& transport = job.members[rank].worker.transport;
  const auto others = std::count_if(state.workers.begin(), state.workers.end(), [&](const auto& w) {
    const Worker& worker = w.second;
    return worker.session != 0 && worker.info.transport == transport &&
           MayRun(worker.info, job.spec) &&
           (counts_busy || worker.job_id.empty() || worker.job_id == job.id) &&
           !state.drained.contains(w.first) && !job.unfit.contains(w.first) &&
           w.first != job.members[rank].worker.worker_id;
  });
  return static_cast<size_t>(others);
}

bool DependsOnSavedModel(const Job& job, Rank rank) {
  // It resumes on one worker, which min_left must allow.
  return Trains(job.state) && LeastLeft(job.spec) == 1 && CountWithModel(job, rank) == 0 &&
         job.index.finished == 0;
}

Decision FailJob(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                 absl::Time now) {
  return End(state, job, loss, "", now);
}

Decision LoseWorker(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                    absl::Time now) {
  if (job.members[loss.rank].dropped) return {};
  const WorkerLostPolicy policy = FindWorkerLostPolicy(job.spec.workers.lost);
  // A name of a newer release, from its store.
  return (policy != nullptr ? policy : FailJob)(state, job, loss, now);
}

Decision RegroupGathered(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!job.gathered.has_value() || MayLoseMore(state, job, now)) continue;
    std::vector<WorkerLoss> losses = job.gathered->losses;
    std::erase_if(losses, [&all = job.members](const WorkerLoss& loss) {
      return all[loss.rank].finished.has_value();
    });
    if (!losses.empty()) return ContinueWithout(state, job, losses, now);
    Regrouping how;
    how.change = ViewChange::kLeft;
    how.note = "FinishedBefore";
    how.message = "some workers had finished in an earlier view";
    return Regroup(state, job, how, now);
  }
  return {};
}

WorkerLostPolicy FindWorkerLostPolicy(absl::string_view name) {
  for (const Entry& entry : kPolicies) {
    if (entry.name == name) return entry.policy;
  }
  return nullptr;
}

}  // namespace gg
