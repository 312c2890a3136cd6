// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/final_model.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "coordinator/state/lifecycle/ending.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/recovery/known_checkpoints.h"

namespace gg {
namespace {

constexpr char kNotWritten[] = "ModelNotWritten";

// The first of a view writes the model before it finishes, so it can only be missing where somebody is gone.
bool IsMissing(const Job& job) {
  return !job.spec.model.output.empty() && !job.gone.empty() &&
         std::none_of(job.members.begin(), job.members.end(),
                      [](const JobMember& member) { return member.finished->model_written; });
}

// The member's worker while it may still write the model; null when it is gone.
const Worker* KeeperOf(const ClusterState& state, const Job& job, const JobMember& member) {
  const auto worker = state.workers.find(member.worker.worker_id);
  const bool there = worker != state.workers.end() && worker->second.job_id == job.id;
  return there && member.finished->keeps_model ? &worker->second : nullptr;
}

Decision Ask(const ClusterState& state, const Job& job, Rank rank, absl::Time now) {
  Decision decision;
  decision.job_id = job.id;
  const std::string& id = job.members[rank].worker.worker_id;
  decision.events.push_back(event::ModelAsked{job.id, id});
  Record(job,
         {now, false, "ModelWriter",
          absl::StrCat(Describe(job, rank),
                       " writes the trained model: the worker assigned to write it is gone"),
          id},
         &decision);
  Tell(state, id, command::WriteModel{job.id}, &decision);
  return decision;
}

// What the last one has said that was asked and could not; "" where none has.
std::string LastRefusal(const Job& job) {
  const auto refusal = std::find_if(job.notes.rbegin(), job.notes.rend(),
                                    [](const JobNote& note) { return note.reason == kNotWritten; });
  return refusal == job.notes.rend() ? "" : absl::StrCat("; ", refusal->message);
}

// What is left of the training.
std::string NewestCheckpoint(const ClusterState& state, const Job& job) {
  const std::vector<JobCheckpoint> known = KnownCheckpoints(state, job);
  if (known.empty()) return "";
  return absl::StrFormat("; `ggctl checkpoint export` can export its weights after %s %.4g from %s",
                         job.counts_rounds ? "round" : "epoch", known.back().epoch,
                         known.back().name);
}

// The job has not done what it was to do, however well it has trained.
Decision FailWithoutModel(const ClusterState& state, const Job& job, absl::Time now) {
  Ending ending;
  ending.failure = absl::StatusCode::kUnavailable;
  ending.note = kNotWritten;
  ending.reason = absl::StrCat("the trained model was not written to ", job.spec.model.output,
                               ": no remaining worker can write it", LastRefusal(job),
                               NewestCheckpoint(state, job));
  return EndJob(state, job, ending, now);
}

}  // namespace

Decision Conclude(const ClusterState& state, const Job& job, absl::Time now) {
  if (!IsMissing(job)) return Succeed(state, job, now);
  // A run gets new workers. Its script's end must run again, since that may save more than the weights.
  const bool may_repeat = job.members.front().worker.exits_with_job &&
                          MayRestart(job, RestartCause::kMachine) && !job.checkpoints.empty() &&
                          LastRefusal(job).empty();
  const auto repeat = [&] {
    return Restart(state, job,
                   {RestartCause::kMachine, "the worker that was to deliver the model is gone"},
                   now);
  };
  if (may_repeat && job.spec.runs_script()) return repeat();
  Rank next = -1;
  bool may_come_back = false;
  for (Rank rank = 0; rank < static_cast<Rank>(job.members.size()); ++rank) {
    const Worker* const keeper = KeeperOf(state, job, job.members[rank]);
    if (keeper == nullptr) continue;
    if (keeper->info.worker_id == job.model_writer) return {};
    if (keeper->session == 0) {
      may_come_back = true;
    } else if (next < 0) {
      next = rank;
    }
  }
  if (next >= 0) return Ask(state, job, next, now);
  if (may_come_back) return {};
  return may_repeat ? repeat() : FailWithoutModel(state, job, now);
}

Decision ConcludeNext(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!Trains(job.state) ||
        !std::all_of(job.members.begin(), job.members.end(),
                     [](const JobMember& m) { return m.finished.has_value(); })) {
      continue;
    }
    Decision decision = Conclude(state, job, now);
    if (!decision.events.empty()) return decision;
  }
  return {};
}

Decision FailForLackOfRoom(const ClusterState& state, const input::ModelTooLarge& in,
                           absl::Time now) {
  const Job* const job = FindJobById(state, in.job_id);
  // Once it has trained, its worker keeps the model and tries again.
  if (job == nullptr || IsFinal(job->state) || job->is_trained) return {};
  Ending ending;
  ending.failure = absl::StatusCode::kResourceExhausted;
  ending.note = "NoRoom";
  ending.reason = in.reason;
  return EndJob(state, *job, ending, now);
}

Decision OnModelRefused(const Job& job, Rank rank, const input::WorkerFailed& in, absl::Time now) {
  const JobMember& member = job.members[rank];
  Decision decision;
  if (!member.finished->keeps_model) return decision;
  event::MemberFinished without = {
      job.id, rank, *member.finished, member.epochs, member.progress, member.transport};
  without.report.keeps_model = false;
  decision.events.push_back(std::move(without));
  Record(job,
         {now, true, kNotWritten,
          absl::StrCat(Describe(job, rank), " cannot write the trained model: ",
                       absl::StatusCodeToString(in.code), ": ", in.message),
          member.worker.worker_id},
         &decision);
  return decision;
}

}  // namespace gg
