// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/recovery/save_history.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/lifecycle/orders.h"
#include "coordinator/state/policy/restarts.h"
#include "coordinator/state/policy/worker_lost.h"
#include "coordinator/state/recovery/known_checkpoints.h"

namespace gg {
namespace {

constexpr char kRefusal[] = "the program would train from step 0, since it has not loaded ";

// Returns the checkpoint that `ggctl restart --from-checkpoint` has named, if any.
std::optional<CheckpointId> ChosenSaveOf(const Job& job) {
  const std::string& path = job.spec.checkpoint.resume_from;
  return ParseCheckpointName(path.substr(path.rfind('/') + 1));
}

std::vector<std::string> NewestUploadsFirst(const Job& job) {
  std::vector<std::string> names;
  names.reserve(job.uploads.size());
  for (const auto& [name, begun] : job.uploads) names.push_back(name);
  std::ranges::sort(names, std::greater(), IdOf);
  return names;
}

// Returns the saves from before the present start, in the order in which starts try them.
std::vector<std::string> UsableSaves(const ClusterState& state, const Job& job) {
  std::vector<std::string> names = NewestUploadsFirst(job);
  if (const Job* const source = FindJobById(state, job.spec.checkpoint.resume_job))
    std::ranges::move(NewestUploadsFirst(*source), std::back_inserter(names));
  const std::set<std::string> hidden = HiddenSaves(state, job);
  std::erase_if(names, [&](const std::string& name) {
    return hidden.contains(name) || (job.first_view > 0 && IdOf(name).view >= job.first_view);
  });
  return names;
}

bool HasSavedInThisStart(const Job& job) {
  return !job.checkpoints.empty() && IdOf(job.checkpoints.back().name).view >= job.first_view;
}

// A save from before the first step has only settings. One that the job no longer lists counts.
bool HoldsSteps(const ClusterState& state, const Job& job, const std::string& name) {
  for (const Job* const owner : {&job, FindJobById(state, job.spec.checkpoint.resume_job)}) {
    if (owner == nullptr) continue;
    if (const JobCheckpoint* const save = FindCheckpoint(state, *owner, name))
      return save->step > 0;
  }
  return true;
}

// Paths differ from start to start, as those of saves and of temporary files do.
std::string WithoutPaths(const std::string& error) {
  std::vector<absl::string_view> words = absl::StrSplit(error, ' ');
  std::erase_if(words, [](absl::string_view word) { return absl::StrContains(word, '/'); });
  return absl::StrJoin(words, " ");
}

Decision Judged(const Job& job, SaveHistory saves) {
  Decision decision;
  decision.events.emplace_back(event::SavesJudged{job.id, std::move(saves)});
  return decision;
}

// `usable` has at least two saves.
Decision Skip(const Job& job, SaveHistory saves, const std::vector<std::string>& usable,
              absl::string_view why, absl::Time now) {
  saves.skipped.insert(usable.front());
  Decision decision = Judged(job, std::move(saves));
  Record(job,
         {now, true, "SaveSkipped",
          absl::StrCat(usable.front(), " ", why, ", so the next start takes ", usable[1],
                       "; `ggctl checkpoint pull ", job.spec.name, " --checkpoint ", usable.front(),
                       "` still gets what can be read of it"),
          ""},
         &decision);
  return decision;
}

Decision TakeBack(const Job& job, absl::string_view why, absl::Time now) {
  SaveHistory saves = job.saves;
  for (const std::string& name : std::exchange(saves.suspects, {})) {
    saves.skipped.erase(name);
    saves.cleared.insert(name);
  }
  Decision decision = Judged(job, std::move(saves));
  Record(job,
         {now, false, "SaveTakenBack", absl::StrCat(why, ", so the job returns to its newest save"),
          ""},
         &decision);
  return decision;
}

}  // namespace

std::set<std::string> HiddenSaves(const ClusterState& state, const Job& job) {
  std::set<std::string> hidden = job.saves.skipped;
  const Job* const source = FindJobById(state, job.spec.checkpoint.resume_job);
  if (source == nullptr || !job.spec.script.ddp) return hidden;
  const std::optional<CheckpointId> chosen = ChosenSaveOf(job);
  for (const auto& [name, begun] : source->uploads) {
    // The earlier job's suspects get another try, since the user may have fixed their cause.
    const bool is_doubted =
        source->saves.skipped.contains(name) && !source->saves.suspects.contains(name);
    if (chosen.has_value() ? IdOf(name) > *chosen || (IdOf(name) < *chosen && is_doubted)
                           : is_doubted)
      hidden.insert(name);
  }
  return hidden;
}

std::string RestoredSave(const ClusterState& state, const Job& job) {
  const std::vector<std::string> usable = UsableSaves(state, job);
  return usable.empty() ? "" : usable.front();
}

namespace {

std::set<std::string> SavesThatItNeeds(const Job& job) {
  std::set<std::string> needed;
  if (!job.saves.loaded.name.empty()) needed.insert(job.saves.loaded.name);
  if (const JobCheckpoint* const last = LastKeptCheckpoint(job)) needed.insert(last->name);
  // A save that was skipped on a wrong guess has the work since the loaded one.
  if (!job.saves.skipped.empty()) {
    const std::string& newest = *std::ranges::max_element(job.saves.skipped, {}, IdOf);
    if (IdOf(newest) > IdOf(job.saves.loaded.name)) needed.insert(newest);
  }
  return needed;
}

// `heir` resumes from another job, whose saves `needed` names.
void AddSavesOfHeir(const Job& heir, std::set<std::string>& needed) {
  if (IsFinal(heir.state)) return;
  if (const std::optional<CheckpointId> chosen = ChosenSaveOf(heir)) needed.insert(NameOf(*chosen));
  needed.insert(heir.saves.loaded.name);
}

}  // namespace

std::set<std::string> NeededSaves(const ClusterState& state, const Job& job) {
  std::set<std::string> needed = SavesThatItNeeds(job);
  for (const Job& heir : state.jobs | std::views::values) {
    if (heir.spec.checkpoint.resume_job == job.id) AddSavesOfHeir(heir, needed);
  }
  return needed;
}

std::map<std::string, std::set<std::string>> NeededSavesByJob(const ClusterState& state) {
  std::map<std::string, std::set<std::string>> needed;
  for (const Job& job : state.jobs | std::views::values) {
    if (job.uploads.size() > 1) needed[job.id] = SavesThatItNeeds(job);
  }
  for (const Job& heir : state.jobs | std::views::values) {
    if (const auto found = needed.find(heir.spec.checkpoint.resume_job); found != needed.end())
      AddSavesOfHeir(heir, found->second);
  }
  return needed;
}

const JobCheckpoint* LastKeptCheckpoint(const Job& job) {
  const auto is_kept = [&](const JobCheckpoint& checkpoint) {
    return !job.saves.skipped.contains(checkpoint.name) &&
           (!job.spec.checkpoint.upload || job.uploads.contains(checkpoint.name));
  };
  const auto found =
      std::ranges::find_if(job.checkpoints.rbegin(), job.checkpoints.rend(), is_kept);
  if (found != job.checkpoints.rend()) return &*found;
  return !job.saves.loaded.name.empty() && is_kept(job.saves.loaded) ? &job.saves.loaded : nullptr;
}

Decision OnSaveLoaded(const ClusterState& state, const Job& job, const std::string& name,
                      absl::Time now) {
  SaveHistory saves = job.saves;
  if (!name.empty() && name != saves.loaded.name) {
    const JobCheckpoint* const known = FindCheckpoint(state, job, name);
    saves.loaded =
        known != nullptr && known->whole() ? *known : JobCheckpoint{.name = name, .time = now};
  }
  saves.suspects.clear();
  saves.error.clear();
  return saves == job.saves ? Decision() : Judged(job, std::move(saves));
}

SaveVerdict JudgeRestoredSave(const ClusterState& state, const Job& job, const WorkerLoss& loss,
                              const std::string& error, absl::Time now) {
  const std::vector<std::string> usable = UsableSaves(state, job);
  if (usable.empty()) return {};
  const std::string& restored = usable.front();
  SaveHistory saves = job.saves;
  const bool has_failed_on_it = saves.suspects.contains(restored);
  const bool has_skipped = std::ranges::any_of(
      saves.suspects, [&](const std::string& name) { return saves.skipped.contains(name); });
  if (has_skipped && !has_failed_on_it && WithoutPaths(error) == WithoutPaths(saves.error))
    return {TakeBack(job, "the program fails alike on " + restored, now)};

  const bool has_earlier = usable.size() > 1 && HoldsSteps(state, job, usable[1]);
  if (has_failed_on_it && !has_earlier)
    return {TakeBack(job, "the program fails on every save", now)};
  // A program that has never reported a step may have run for hours.
  const bool reports_steps = job.steps.kept > 0 || job.checkpoints.empty();
  if (!(has_earlier || has_skipped) || restored == saves.loaded.name ||
      saves.cleared.contains(restored) || ParseCheckpointName(restored) == ChosenSaveOf(job) ||
      !reports_steps || HasSavedInThisStart(job) || !MayRestart(job, RestartCause::kSave))
    return {};
  saves.suspects.insert(restored);
  saves.error = error;
  // The first failure may have a passing cause, so the same save gets a second start.
  Decision decision =
      has_failed_on_it
          ? Skip(job, std::move(saves), usable,
                 "has never been loaded, and the program has failed twice after opening it", now)
          : Judged(job, std::move(saves));
  return {Then(decision,
               Restart(state, job, {RestartCause::kSave, DescribeLoss(job, loss), loss.rank}, now)),
          /*restarts=*/true};
}

std::optional<Decision> RefuseStartFromZero(const ClusterState& state, const Job& job,
                                            const input::WorkerOrigin& origin, absl::Time now) {
  const bool ignores_save = !origin.checkpoint.empty() && HoldsSteps(state, job, origin.checkpoint);
  if ((origin.loaded != false && origin.step != 0) || (!ignores_save && job.saves.skipped.empty()))
    return std::nullopt;
  const std::string& name = job.spec.name;
  Ending ending;
  ending.failure = absl::StatusCode::kFailedPrecondition;
  ending.note = "StartedOver";
  ending.reason = absl::StrCat(
      kRefusal, ignores_save ? origin.checkpoint : "any of the job's saves",
      ". The saves stay. If it resumes only with a flag, run `ggctl restart ", name,
      " --set script.command='...'` with that flag, or for a Trainer with `--set "
      "script.env.GOSSIPGRAD_RESUME=1`",
      job.spec.checkpoint.upload
          ? absl::StrCat("; to start over, run `ggctl restart ", name, " --from-checkpoint none`")
          : "");
  return EndJob(state, job, ending, now);
}

bool HasRefusedStartFromZero(const Job& job) {
  return job.state == JobState::kFailed && job.reason.starts_with(kRefusal);
}

std::optional<Decision> SkipCorruptSave(const ClusterState& state, const Job& job,
                                        const WorkerLoss& loss, absl::Time now) {
  const std::vector<std::string> usable = UsableSaves(state, job);
  if (usable.size() < 2 || ParseCheckpointName(usable.front()) == ChosenSaveOf(job))
    return std::nullopt;
  Decision decision = Skip(job, job.saves, usable, "is corrupt", now);
  const std::string reason = DescribeLoss(job, loss) + "; the job is waiting for workers again";
  decision.job_id = job.id;
  decision.events.emplace_back(event::JobPutBack{job.id, now, reason, ""});
  StopAll(state, job, reason, loss.rank, &decision);
  return decision;
}

}  // namespace gg
