// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/job.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace gg {

absl::string_view Name(JobState state) {
  switch (state) {
    case JobState::kPending:
      return "PENDING";
    case JobState::kStarting:
      return "STARTING";
    case JobState::kRunning:
      return "RUNNING";
    case JobState::kCompleting:
      return "COMPLETING";
    case JobState::kSucceeded:
      return "SUCCEEDED";
    case JobState::kFailed:
      return "FAILED";
    case JobState::kCancelled:
      return "CANCELLED";
    case JobState::kPaused:
      return "PAUSED";
  }
  return "UNKNOWN";
}

bool IsFinal(JobState state) {
  return state == JobState::kSucceeded || state == JobState::kFailed ||
         state == JobState::kCancelled;
}

bool HoldsWorkers(JobState state) {
  return state == JobState::kStarting || Trains(state);
}

bool Trains(JobState state) {
  return state == JobState::kRunning || state == JobState::kCompleting;
}

absl::string_view Name(MemberPhase phase) {
  switch (phase) {
    case MemberPhase::kPreparing:
      return "preparing";
    case MemberPhase::kReady:
      return "ready";
    case MemberPhase::kRunning:
      return "running";
    case MemberPhase::kFinishing:
      return "finishing";
    case MemberPhase::kFinished:
      return "finished";
    case MemberPhase::kFailed:
      return "failed";
    case MemberPhase::kLost:
      return "lost";
    case MemberPhase::kStopped:
      return "stopped";
  }
  return "unknown";
}

absl::string_view Name(ViewChange change) {
  switch (change) {
    case ViewChange::kLost:
      return "lost";
    case ViewChange::kJoined:
      return "joined";
    case ViewChange::kLeft:
      return "left";
    case ViewChange::kEvicted:
      return "evicted";
    case ViewChange::kRenewed:
      return "renewed";
    case ViewChange::kTuned:
      return "tuned";
  }
  return "unknown";
}

std::string Describe(const Job& job) {
  return absl::StrCat("job ", job.spec.name, " (", job.id, ")");
}

std::string Describe(const Job& job, Rank rank) {
  const WorkerInfo& worker = job.members[rank].worker;
  return absl::StrCat("worker ", worker.worker_id, " (rank ", rank, ", host ", worker.host,
                      ", pid ", worker.pid, ")");
}

std::string CountWorkers(size_t count) {
  return absl::StrCat(count, count == 1 ? " worker" : " workers");
}

bool NeedsTuningWorkers(const JobSpec& spec) {
  const ExchangeSpec& exchange = spec.exchange;
  return exchange.fragments > 1 || exchange.outer_optimizer != "none" ||
         (exchange.algorithm == "gossip-grad" && exchange.period > 1);
}

std::shared_ptr<const JobSpec> SpecFor(const WorkerInfo& worker, JobSpec spec) {
  spec.exchange.adaptive_deadline &= worker.takes_tuning;
  return std::make_shared<const JobSpec>(std::move(spec));
}

bool MayRun(const WorkerInfo& worker, const JobSpec& spec) {
  return (worker.runs_scripts || !spec.runs_script()) &&
         (worker.takes_tuning || !NeedsTuningWorkers(spec));
}

Member MemberOf(const WorkerInfo& worker) {
  Member member = {worker.worker_id, worker.address, worker.topology, worker.rdma};
  member.topology.try_emplace("host", worker.host);
  return member;
}

std::shared_ptr<const View> ViewOf(const Job& job) {
  View view;
  view.number = job.view;
  for (Rank rank = 0; rank < job.view_size; ++rank) {
    view.members.push_back(MemberOf(job.members[rank].worker));
  }
  return std::make_shared<const View>(std::move(view));
}

Rank RankOf(const Job& job, absl::string_view worker_id) {
  for (Rank rank = 0; rank < static_cast<Rank>(job.members.size()); ++rank) {
    if (job.members[rank].worker.worker_id == worker_id) return rank;
  }
  return -1;
}

size_t LeastToStart(const JobSpec& spec) {
  return static_cast<size_t>(std::max<int64_t>(spec.workers.min, 1));
}

size_t LeastLeft(const JobSpec& spec) {
  return static_cast<size_t>(std::max<int64_t>(spec.workers.min_left, 1));
}

std::vector<Rank> Remaining(const Job& job, Rank without) {
  std::vector<Rank> ranks;
  for (Rank rank = 0; rank < job.view_size; ++rank) {
    const JobMember& member = job.members[rank];
    if (rank != without && !member.finished.has_value() && member.reason.empty())
      ranks.push_back(rank);
  }
  return ranks;
}

std::vector<Rank> WithModel(const Job& job, Rank without) {
  std::vector<Rank> ranks = Remaining(job, without);
  std::erase_if(ranks,
                [&](Rank rank) { return job.members[rank].joined != absl::InfiniteFuture(); });
  return ranks;
}

}  // namespace gg
