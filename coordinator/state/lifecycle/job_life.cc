// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/lifecycle/job_life.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/agreement.h"
#include "coordinator/state/lifecycle/ending.h"
#include "coordinator/state/lifecycle/final_model.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/lifecycle/results.h"
#include "coordinator/state/members/regroup.h"

namespace gg {
namespace {

Decision Forget(const ClusterState& state, const Job& job, absl::string_view why) {
  Decision decision;
  decision.job_id = job.id;
  decision.events.push_back(event::JobForgotten{job.id, state.last_view, state.last_job_number});
  decision.log.push_back(absl::StrCat(Describe(job), " forgotten: ", why));
  return decision;
}

// An unfinished job that has nothing to resume from but the uploads of `job`; null if there is none.
const Job* HeirOf(const ClusterState& state, const Job& job) {
  if (!job.spec.checkpoint.upload) return nullptr;
  for (const auto& [number, other] : state.jobs) {
    if (!IsFinal(other.state) && other.uploads.empty() &&
        other.spec.checkpoint.resume_job == job.id)
      return &other;
  }
  return nullptr;
}

std::string NotPrepared(const Job& job) {
  std::vector<std::string> names;
  for (Rank r = 0; r < static_cast<Rank>(job.members.size()); ++r) {
    if (job.members[r].phase == MemberPhase::kPreparing) names.push_back(Describe(job, r));
  }
  return ListSome(job, names, ", ");
}

// Bounded, because the coordinator keeps a report for each.
int64_t EpochsOf(const PreparedReport& plan) {
  constexpr uint64_t kMaxScriptEpochs = 1'000'000;
  if (plan.steps_per_epoch == 0 || plan.total_steps == 0) return 0;
  const uint64_t of_equal_length = (plan.total_steps - 1) / plan.steps_per_epoch + 1;
  return static_cast<int64_t>(
      std::min(plan.epochs > 0 ? plan.epochs : of_equal_length, kMaxScriptEpochs));
}

}  // namespace

Decision Submit(const ClusterState& state, const input::SubmitJob& in, absl::Time now) {
  Decision decision;
  if (!in.request_id.empty()) {
    if (const auto known = state.request_job.find(in.request_id);
        known != state.request_job.end()) {
      decision.job_id = state.jobs.at(known->second).id;
      return decision;
    }
  }
  size_t live = 0, own = 0;
  for (const auto& [number, job] : state.jobs) {
    if (IsFinal(job.state)) continue;
    ++live;
    if (!in.owner.empty() && job.owner == in.owner) ++own;
    if (job.spec.name == in.spec.name) {
      return Refusal(absl::AlreadyExistsError(absl::StrCat("job ", in.spec.name, " is ",
                                                           Name(job.state), " (id ", job.id,
                                                           "): cancel it or choose another name")));
    }
  }
  if (live >= state.options.live_max) {
    return Refusal(absl::ResourceExhaustedError(absl::StrCat(
        live, " jobs are waiting or running, which is the limit: wait for one to end")));
  }
  // The runs of a Kubernetes cluster share one certificate, and deleted ones wait until they expire.
  const size_t own_max = std::max(state.options.live_of_one_owner,
                                  in.spec.workers.dedicated ? state.options.live_max / 2 : 0);
  if (own >= own_max) {
    return Refusal(absl::ResourceExhaustedError(
        absl::StrCat(own, " jobs of ", in.owner,
                     " are waiting or running, which is the limit: wait for one to end")));
  }
  if (state.job_number.contains(in.job_id) || state.job_number.contains(in.spec.name)) {
    return Refusal(absl::AlreadyExistsError(
        absl::StrCat("a job with the id ", in.job_id, " or ", in.spec.name, " already exists")));
  }
  decision.job_id = in.job_id;
  decision.events.push_back(event::JobSubmitted{in.job_id, now, in.request_id, in.spec, in.owner});
  decision.log.push_back(absl::StrCat("job ", in.spec.name, " (", in.job_id, ") submitted",
                                      in.owner.empty() ? "" : " by ", in.owner));
  return decision;
}

Decision EndJob(const ClusterState& state, const Job& job, const Ending& ending, absl::Time now) {
  Decision decision;
  decision.job_id = job.id;
  event::JobEnded ended;
  ended.job_id = job.id;
  ended.time = now;
  ended.state = ending.state;
  ended.reason = ending.reason;
  ended.failure = ending.failure;
  ended.note = ending.note;
  Seal(job, {ending.culprit, ending.culprit_phase, ending.culprit_reason}, &ended);
  decision.events.push_back(std::move(ended));
  StopAll(state, job, ending.reason, ending.but_not, &decision, ending.saves);
  decision.log.push_back(absl::StrCat(Describe(job), " ", Name(ending.state), ": ", ending.reason));
  return decision;
}

Decision Cancel(const ClusterState& state, const input::CancelJob& in, absl::Time now) {
  const Job* job = FindJob(state, in.name);
  if (job == nullptr) return Refusal(NoSuchJob(in.name));
  if (IsFinal(job->state)) {
    Decision decision;
    decision.job_id = job->id;
    return decision;
  }
  Ending ending;
  ending.state = JobState::kCancelled;
  ending.note = "Cancelled";
  ending.saves = !job->spec.script.ddp;
  ending.reason = in.reason.empty() ? "cancelled" : absl::StrCat("cancelled: ", in.reason);
  if (in.caller.empty()) return EndJob(state, *job, ending, now);
  Decision noted;
  noted.job_id = job->id;
  Record(*job, {now, false, "CancelRequested", "cancelled by " + in.caller, ""}, &noted);
  return Then(noted, EndJob(state, JobAfter(state, *job, noted.events), ending, now));
}

Decision Delete(const ClusterState& state, const input::DeleteJob& in) {
  const Job* job = FindJob(state, in.name);
  if (job == nullptr) return Refusal(NoSuchJob(in.name));
  if (!IsFinal(job->state)) {
    return Refusal(absl::FailedPreconditionError(
        absl::StrCat("job ", job->spec.name, " is ", Name(job->state), ": cancel it first")));
  }
  if (const Job* const heir = HeirOf(state, *job)) {
    return Refusal(absl::FailedPreconditionError(
        absl::StrCat(Describe(*heir), " still needs the checkpoint of ", Describe(*job),
                     ": wait until it has uploaded its own, or cancel it")));
  }
  return Forget(state, *job, in.is_expired ? "it ended long ago" : "deleted");
}

Decision OnPrepared(const ClusterState& state, const Job& job, Rank rank,
                    const input::WorkerPrepared& in, absl::Time now) {
  Decision decision;
  decision.events.push_back(event::MemberPrepared{job.id, rank, in.report, in.about.view});
  if (Trains(job.state) && in.report.training > 0 && in.report.training > TrainingOf(job)) {
    decision.events.emplace_back(event::JobAdvanced{job.id, now, JobState::kRunning,
                                                    EpochsOf(in.report),
                                                    /*counts_steps=*/false, in.report.rounds});
  }
  const bool begins =
      job.state == JobState::kStarting && OthersReached(job, rank, MemberPhase::kReady);
  // A DDP program tells its traits once it runs, and all tell a restarted coordinator again.
  const std::optional<PreparedReport>& before = job.members[rank].prepared;
  const bool has_news = Trains(job.state) && !IsLarge(job) && !in.report.traits.empty() &&
                        (!before.has_value() || before->traits != in.report.traits);
  if (!begins && !has_news) return decision;

  const Job prepared = JobAfter(state, job, decision.events);
  Disagreement odd = begins ? FindDisagreement(prepared) : Disagreement();
  const std::vector<Disagreement> mismatches = FindMismatches(prepared);
  if (odd.rank < 0 && !mismatches.empty() && job.spec.script.mismatch == "fail")
    odd = mismatches.front();
  if (odd.rank >= 0) {
    Ending ending;
    ending.reason = odd.message;
    ending.failure = absl::StatusCode::kFailedPrecondition;
    ending.note = "PreparedDifferently";
    ending.culprit = odd.rank;
    ending.culprit_reason = odd.message;
    return Then(decision, EndJob(state, prepared, ending, now));
  }
  for (const auto& [culprit, message] : mismatches)
    Record(job, {now, true, kWorkersDiffer, message, job.members[culprit].worker.worker_id},
           &decision);
  if (!begins) return decision;
  if (job.ranks > 0 && in.report.ranks > 0 && in.report.ranks != job.ranks) {
    Record(job,
           {now, true, "Resized",
            absl::StrCat("the number of ranks changes from ", job.ranks, " to ", in.report.ranks,
                         ", and with it the global batch size and the order of the samples, unless "
                         "the program adjusts them"),
            ""},
           &decision);
  }
  event::JobAdvanced running = {job.id, now, JobState::kRunning};
  if (job.spec.runs_script()) {
    running.script_epochs = EpochsOf(in.report);
    running.counts_steps = in.report.data_fingerprint == 0;
    running.counts_rounds = in.report.rounds;
  }
  decision.events.emplace_back(std::move(running));
  for (const JobMember& member : job.members) {
    Tell(state, member.worker.worker_id, command::Begin{job.id, job.view}, &decision);
  }
  decision.log.push_back(
      absl::StrCat(Describe(job), " RUNNING on ", CountWorkers(job.members.size())));
  return decision;
}

Decision Succeed(const ClusterState& state, const Job& job, absl::Time now) {
  Decision decision;
  decision.job_id = job.id;
  event::JobEnded ended;
  ended.job_id = job.id;
  ended.time = now;
  ended.state = JobState::kSucceeded;
  ended.note = "Succeeded";
  ended.reason = absl::StrCat(
      "finished on ", CountWorkers(job.members.size()),
      job.gone.empty() ? "" : absl::StrCat("; ", job.gone.size(), " had left earlier"));
  ended.result = Aggregate(job);
  std::ranges::copy(job.mismatches, std::back_inserter(ended.result->warnings));
  Seal(job, {}, &ended);
  decision.events.push_back(std::move(ended));
  const command::Stop stop = {job.id, "the job has finished"};
  for (const auto& [id, newcomer] : job.newcomers) Tell(state, id, stop, &decision);
  for (const JobMember& member : job.members) Tell(state, member.worker.worker_id, stop, &decision);
  decision.log.push_back(absl::StrCat(Describe(job), " SUCCEEDED"));
  return decision;
}

Decision OnFinished(const ClusterState& state, const Job& job, Rank rank,
                    const input::WorkerFinished& in, absl::Time now) {
  Decision decision;
  const JobMember& member = job.members[rank];
  const bool model_came =
      member.finished.has_value() && !member.finished->model_written && in.report.model_written;
  if (!Trains(job.state) || (member.finished.has_value() && !model_came)) return decision;
  decision.events.push_back(event::MemberFinished{job.id, rank, in.report, member.epochs,
                                                  member.progress, member.transport});
  const bool all = OthersReached(job, rank, MemberPhase::kFinished);
  if (!all && in.about.view != job.view) {
    // It was done before it heard of the present view, in which the others wait for it now.
    if (IsLarge(job) && CountWithModel(job, rank) > 0) {
      decision.events.emplace_back(event::LossGathered{job.id, now, std::nullopt});
      return decision;
    }
    Regrouping how;
    how.change = ViewChange::kLeft;
    how.note = "FinishedBefore";
    how.message = absl::StrCat(Describe(job, rank), " had finished in view ", in.about.view);
    how.worker_id = member.worker.worker_id;
    if (CountWithModel(job, rank) == 0) {
      for (const Rank joiner : Remaining(job, rank)) {
        how.leavers.push_back({joiner, MemberPhase::kStopped, "the job finished before it joined"});
        Tell(state, job.members[joiner].worker.worker_id,
             command::Stop{job.id, how.leavers.back().reason}, &decision);
      }
    }
    return Then(decision, Regroup(state, JobAfter(state, job, decision.events), how, now));
  }
  if (job.state == JobState::kRunning && OthersReached(job, rank, MemberPhase::kFinishing)) {
    decision.events.push_back(event::JobAdvanced{job.id, now, JobState::kCompleting});
  }
  // The next Tick concludes a large job, which saves a copy of it with all its reports.
  if (!all || IsLarge(job)) return decision;
  return Then(decision, Conclude(state, JobAfter(state, job, decision.events), now));
}

Decision FailOverdueStart(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (job.state != JobState::kStarting) continue;
    const absl::Duration timeout = StartTimeout(job.spec, job.members.size());
    if (now - std::max(job.started, job.downloaded) < timeout) continue;
    Ending ending;
    ending.failure = absl::StatusCode::kDeadlineExceeded;
    ending.note = "StartTimeout";
    ending.reason = absl::StrCat(
        "not prepared within ", absl::FormatDuration(timeout), ": ", NotPrepared(job),
        job.spec.script.ddp
            ? "; spec.script.setup, or a download that has stalled, may need a higher"
        : job.spec.runs_script() ? "; the script must reach job.loader() or job.steps() in that "
                                   "time: see `ggctl logs`, or raise"
                                 : "; indexing data and tuning kernels may need a higher",
        " spec.workers.start_timeout_seconds");
    for (Rank r = 0; r < static_cast<Rank>(job.members.size()) && ending.culprit < 0; ++r) {
      if (job.members[r].phase == MemberPhase::kPreparing) ending.culprit = r;
    }
    ending.culprit_reason = "not prepared in time";
    return EndJob(state, job, ending, now);
  }
  return {};
}

Decision FailOverTimeLimit(const ClusterState& state, absl::Time now) {
  for (const auto& [number, job] : state.jobs) {
    if (!HoldsWorkers(job.state) || job.spec.workers.max_seconds <= 0) continue;
    const absl::Duration limit = absl::Seconds(job.spec.workers.max_seconds);
    if (job.held_before + (now - job.started) < limit) continue;
    Ending ending;
    ending.failure = absl::StatusCode::kDeadlineExceeded;
    ending.note = "TimeLimit";
    ending.saves = true;
    const bool has_checkpoint =
        !job.checkpoints.empty() ||
        (Trains(job.state) && !job.spec.script.ddp && !job.spec.checkpoint.folder.empty());
    ending.reason = absl::StrCat("the job has reached its time limit of ",
                                 absl::FormatDuration(limit), " (spec.workers.max_seconds)",
                                 has_checkpoint ? ": `ggctl restart` continues it" : "");
    return EndJob(state, job, ending, now);
  }
  return {};
}

bool IsOld(const ClusterState& state, const Job& job, absl::Time now) {
  return IsFinal(job.state) &&
         now - std::max(job.finished, state.options.restored) >= state.options.finished_ttl;
}

Decision ForgetOldJob(const ClusterState& state, absl::Time now) {
  size_t finished = 0;
  const Job* oldest = nullptr;
  for (const auto& [number, job] : state.jobs) {
    const bool has_files =
        state.options.keeps_files && !(job.members.empty() && job.former.empty());
    if (!IsFinal(job.state) || has_files) continue;
    ++finished;
    if ((oldest == nullptr || job.finished < oldest->finished) && HeirOf(state, job) == nullptr)
      oldest = &job;
  }
  if (oldest == nullptr) return {};
  const bool expired = IsOld(state, *oldest, now);
  if (finished <= state.options.finished_max && !expired) return {};
  return Forget(state, *oldest, expired ? "it ended long ago" : "too many finished jobs");
}

Decision Recover(const ClusterState& state, absl::Time now) {
  constexpr absl::string_view kWhy = "the coordinator restarted";
  for (const auto& [number, job] : state.jobs) {
    if (!HoldsWorkers(job.state)) continue;
    Decision decision;
    decision.job_id = job.id;
    const std::string name = Describe(job);
    if (job.state == JobState::kStarting) {
      decision.events.push_back(event::JobPutBack{
          job.id, now, absl::StrCat(kWhy, " before all workers were prepared"), ""});
      decision.log.push_back(absl::StrCat(name, " PENDING: ", kWhy));
      return decision;
    }
    const absl::Duration crowd = CrowdAllowance(job.members.size());
    for (const JobMember& member : job.members) {
      // Of those who have finished the ones that may have to write the model.
      const bool done = member.finished.has_value() && !member.finished->keeps_model;
      if (done || state.workers.contains(member.worker.worker_id)) continue;
      // A worker may need a while to find the coordinator, whatever its partners say.
      decision.events.push_back(
          event::WorkerAbsent{member.worker, job.id, now, now + state.options.comeback + crowd,
                              now + 2 * state.options.lease + crowd, std::string(kWhy)});
    }
    if (decision.events.empty()) continue;
    decision.log.push_back(absl::StrCat(name, " continues: ", CountWorkers(decision.events.size()),
                                        " may come back within ",
                                        absl::FormatDuration(state.options.comeback + crowd)));
    return decision;
  }
  return {};
}

}  // namespace gg
