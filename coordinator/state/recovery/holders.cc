// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/recovery/holders.h"

#include <algorithm>
#include <memory>
#include <utility>
#include "absl/strings/str_cat.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/recovery/known_checkpoints.h"
#include "core/checkpoint_id.h"
#include "core/first_names.h"

namespace gg {
namespace {

// Between two questions to a worker, and for its first answer.
constexpr absl::Duration kSearchInterval = absl::Seconds(5);
// A Pod that has left never returns with its disk, but may upload until its grace period ends.
constexpr absl::Duration kLastUploadTime = absl::Seconds(30);

CheckpointSearch SearchOf(const Worker& worker, const Job& job) {
  const auto found = worker.searches.find(job.id);
  const bool is_current =
      found != worker.searches.end() && found->second.first_asked >= job.waits_since;
  return is_current ? found->second : CheckpointSearch();
}

CheckpointId NewestOf(const Job& job) {
  return job.checkpoints.empty() ? CheckpointId() : IdOf(job.checkpoints.back().name);
}

CheckpointId HeldBy(const Worker& worker, const Job& job) {
  return IdOf(SearchOf(worker, job).found.value_or(""));
}

struct UploadedCopy {
  std::string job_id;
  CheckpointId id;
  absl::Time begun = absl::InfinitePast();
};

// The newest that the job can begin with: its own, or else one of the job that it resumes.
UploadedCopy FindCopy(const ClusterState& state, const Job& job) {
  const CheckpointSpec& spec = job.spec.checkpoint;
  const Job* const source = job.uploads.empty() ? FindJobById(state, spec.resume_job) : &job;
  UploadedCopy newest;
  if (source == nullptr) return newest;
  const auto chosen = ParseCheckpointName(spec.resume_from.substr(spec.resume_from.rfind('/') + 1));
  for (const auto& [name, begun] : source->uploads) {
    const CheckpointId id = IdOf(name);
    if (id > newest.id && (source == &job || id == chosen.value_or(id)))
      newest = {source->id, id, begun};
  }
  return newest;
}

// Why the job waits for a checkpoint that is newer than `held`; "" = it does not any longer.
std::string AwaitHolder(const ClusterState& state, const Job& job, CheckpointId held,
                        absl::Duration waited) {
  const JobCheckpoint& newest = job.checkpoints.back();
  // With a copy at hand, waiting must not take longer than training the difference again.
  const UploadedCopy copy = FindCopy(state, job);
  const absl::Duration at_stake =
      held >= copy.id ? newest.time - copy.begun : absl::InfiniteDuration();
  if (waited >= at_stake) return "";
  for (const auto& [id, worker] : state.workers) {
    if (!worker.job_id.empty() && !state.drained.contains(id) &&
        HeldBy(worker, job) >= NewestOf(job))
      return absl::StrCat("waiting for worker ", id, ", which has ", newest.name, " and is busy");
  }
  absl::Duration limit = std::min(at_stake, absl::Seconds(job.spec.checkpoint.wait_seconds));
  if (job.spec.checkpoint.upload && !job.former.empty() && job.former.front().exits_with_job)
    limit = std::min(limit, kLastUploadTime);
  if (waited >= limit) return "";
  std::vector<std::string> away;
  for (const WorkerInfo& worker : job.former) {
    if (!state.workers.contains(worker.worker_id)) away.push_back(worker.worker_id);
  }
  return absl::StrCat("waiting up to ", absl::FormatDuration(absl::Ceil(limit, absl::Seconds(1))),
                      " for a worker that has ", newest.name, away.empty() ? "" : ", such as ",
                      FirstNames(away, 3), "; then the job starts from ",
                      held == CheckpointId() ? "scratch" : NameOf(held),
                      " (spec.checkpoint.wait_seconds)");
}

}  // namespace

HolderSearch SeekHolders(const ClusterState& state, const Job& job,
                         std::vector<const Worker*>& idle, absl::Time now) {
  const CheckpointSpec& spec = job.spec.checkpoint;
  const bool may_have_own = !spec.folder.empty() && !(job.is_first_start() && job.uploads.empty() &&
                                                      job.passed_over.empty());
  HolderSearch result;
  // Each worker of a DDP program downloads its checkpoint at the start.
  if (job.spec.script.ddp || (!may_have_own && spec.resume_from.empty())) return result;

  CheckpointId held;
  absl::Time since = now;
  const Worker* fetcher = nullptr;
  for (const Worker* const worker : idle) {
    held = std::max(held, HeldBy(*worker, job));
    const CheckpointSearch search = SearchOf(*worker, job);
    const absl::Time asked = search.asked == absl::InfinitePast() ? now : search.first_asked;
    since = std::min(since, asked);
    if (!search.found.has_value() && now < asked + kSearchInterval)
      result.awaited = "asking the workers for their checkpoints";
    if (search.found.has_value() && search.fetch_error.empty() &&
        (fetcher == nullptr || search.fetches))
      fetcher = worker;
  }
  const UploadedCopy copy = FindCopy(state, job);
  if (!result.awaited.empty() || held >= copy.id) fetcher = nullptr;
  if (fetcher != nullptr) {
    result.awaited = absl::StrCat("worker ", fetcher->info.worker_id, " downloads ",
                                  NameOf(copy.id), " from the coordinator");
  } else if (result.awaited.empty() && held < NewestOf(job)) {
    result.awaited = AwaitHolder(state, job, held, now - since);
  }
  if (result.awaited.empty()) {
    if (std::ssize(idle) > job.spec.workers.max)
      std::ranges::stable_sort(idle, std::greater(),
                               [&](const Worker* worker) { return HeldBy(*worker, job); });
    return result;
  }

  const auto shared = std::make_shared<const JobSpec>(job.spec);
  for (const auto& [id, worker] : state.workers) {
    CheckpointSearch search = SearchOf(worker, job);
    const bool fetches = &worker == fetcher;
    const bool is_due =
        now >= search.asked + kSearchInterval + CrowdAllowance(state.workers.size()) ||
        (fetches && !search.fetches);
    if (!is_due || !MayRun(worker.info, job.spec)) continue;
    if (search.asked == absl::InfinitePast()) search.first_asked = std::max(now, job.waits_since);
    search.asked = now;
    search.fetches |= fetches;
    result.decision.events.emplace_back(event::CheckpointSought{id, job.id, std::move(search)});
    Tell(state, id, command::FindCheckpoint{job.id, shared, fetches ? copy.job_id : ""},
         &result.decision);
  }
  return result;
}

Decision OnCheckpointFound(const ClusterState& state, const Worker& worker,
                           const input::WorkerFoundCheckpoint& in, absl::Time now) {
  Decision decision;
  const Job* const job = FindJobById(state, in.job_id);
  if (job == nullptr || job->state != JobState::kPending) return decision;
  CheckpointSearch search = SearchOf(worker, *job);
  if (search.asked == absl::InfinitePast()) return decision;
  const std::string& id = worker.info.worker_id;
  if (search.fetch_error.empty() && !in.fetch_error.empty()) {
    search.fetch_error = in.fetch_error;
    Record(*job,
           {now, true, "CheckpointTrouble",
            absl::StrCat("worker ", id, " cannot download the checkpoint: ", in.fetch_error), id},
           &decision);
  }
  search.found = in.name;
  decision.events.emplace_back(event::CheckpointSought{id, job->id, std::move(search)});
  return decision;
}

}  // namespace gg
