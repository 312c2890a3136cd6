// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/job.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/spec/exchange/defaults.h"
#include "core/spec/script_rules.h"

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

absl::Duration CrowdAllowance(size_t workers) {
  return absl::Milliseconds(10) * static_cast<int64_t>(workers - std::min(workers, kMaxSmallSize));
}

absl::Duration StartTimeout(const JobSpec& spec, size_t workers) {
  constexpr absl::Duration kLongest = absl::Hours(24);  // that a valid spec can have
  return std::min(absl::Seconds(spec.workers.start_timeout_seconds) + CrowdAllowance(workers),
                  kLongest);
}

bool IsUnsettled(const Job& job) {
  return job.complaint.has_value() || job.gathered.has_value();
}

std::string ListSome(const Job& job, const std::vector<std::string>& parts,
                     absl::string_view separator) {
  constexpr int kNamed = 5;
  if (parts.size() <= (IsLarge(job) ? size_t{kNamed} : kMaxSmallSize))
    return absl::StrJoin(parts, separator);
  return absl::StrCat(absl::StrJoin(parts.begin(), parts.begin() + kNamed, separator), separator,
                      "and ", parts.size() - kNamed, " more");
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

std::shared_ptr<const JobSpec> SpecForWorkers(const Job& job, size_t workers) {
  JobSpec spec = job.spec;
  if (spec.runs_script()) spec.workers = job.first_workers.value_or(spec.workers);
  if (workers > kMaxSmallSize)
    spec.workers.start_timeout_seconds = absl::ToDoubleSeconds(StartTimeout(spec, workers));
  return std::make_shared<const JobSpec>(std::move(spec));
}

ExchangeTuning DefaultTuningOf(const Job& job) {
  const bool all_can = std::ranges::all_of(job.members, [](const JobMember& member) {
    return member.prepared.has_value() && member.prepared->mixes_momentum;
  });
  return all_can ? DefaultTuning(job.spec, std::ssize(job.members)) : ExchangeTuning();
}

bool MayRun(const WorkerInfo& worker, const JobSpec& spec) {
  if (worker.bound_job.empty() ? spec.workers.dedicated : worker.bound_job != spec.name)
    return false;
  return worker.runs_scripts || !spec.runs_script();
}

Member MemberOf(const WorkerInfo& worker) {
  Member member = {worker.worker_id, worker.address, worker.topology, worker.rdma};
  member.topology.try_emplace("host", worker.host);
  return member;
}

SharedView ShareView(uint64_t number, const std::vector<const WorkerInfo*>& members,
                     const ExchangeTuning& tuning) {
  auto view = std::make_shared<View>();
  view->number = number;
  view->members.reserve(members.size());
  for (const WorkerInfo* const member : members) view->members.push_back(MemberOf(*member));
  return {std::move(view), std::make_shared<const ExchangeTuning>(tuning)};
}

Rank RankOf(const Job& job, absl::string_view worker_id) {
  if (IsLarge(job) && !job.index.ranks.empty()) {
    const auto found = job.index.ranks.find(std::string(worker_id));
    return found == job.index.ranks.end() ? -1 : found->second;
  }
  for (Rank rank = 0; rank < static_cast<Rank>(job.members.size()); ++rank) {
    if (job.members[rank].worker.worker_id == worker_id) return rank;
  }
  return -1;
}

bool WasSetAside(const Job& job, const std::string& worker_id) {
  const auto rest = job.resting.find(worker_id);
  return rest != job.resting.end() && rest->second.set_aside_for > absl::ZeroDuration();
}

size_t LeastToStart(const JobSpec& spec) {
  return static_cast<size_t>(std::max<int64_t>(spec.workers.min, 1));
}

size_t LeastLeft(const JobSpec& spec) {
  return static_cast<size_t>(std::max<int64_t>(spec.workers.min_left, 1));
}

bool IsRemaining(const Job& job, Rank rank) {
  return rank >= 0 && rank < job.view_size && !job.members[rank].finished.has_value() &&
         job.members[rank].reason.empty();
}

bool HasModel(const Job& job, Rank rank) {
  return IsRemaining(job, rank) && job.members[rank].joined == absl::InfiniteFuture();
}

std::vector<Rank> Remaining(const Job& job, Rank without) {
  std::vector<Rank> ranks;
  for (Rank rank = 0; rank < job.view_size; ++rank) {
    if (rank != without && IsRemaining(job, rank)) ranks.push_back(rank);
  }
  return ranks;
}

std::vector<Rank> WithModel(const Job& job, Rank without) {
  std::vector<Rank> ranks = Remaining(job, without);
  std::erase_if(ranks, [&](Rank rank) { return !HasModel(job, rank); });
  return ranks;
}

size_t CountRemaining(const Job& job, Rank without) {
  return static_cast<size_t>(job.index.remaining - (IsRemaining(job, without) ? 1 : 0));
}

size_t CountWithModel(const Job& job, Rank without) {
  return static_cast<size_t>(job.index.with_model - (HasModel(job, without) ? 1 : 0));
}

bool OthersReached(const Job& job, Rank rank, MemberPhase phase) {
  int behind = job.members[rank].phase < phase ? -1 : 0;
  for (const auto& [other, count] : job.index.in_phase) behind += other < phase ? count : 0;
  return behind == 0;
}

uint32_t TrainingOf(const Job& job) {
  if (!job.spec.runs_script()) return 0;
  uint32_t training = 0;
  for (const JobMember& member : job.members) {
    if (member.prepared.has_value()) training = std::max(training, member.prepared->training);
  }
  return training;
}

}  // namespace gg
