// SPDX-License-Identifier: Apache-2.0
#include "worker/job/job_checkpoints.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "core/checkpoint_left_out.h"
#include "core/status.h"
#include "platform/file.h"
#include "worker/checkpoint/outer_state.h"
#include "worker/job/job_files.h"
#include "worker/job/set_up_results.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr absl::string_view kResumeFrom = "spec.checkpoint.resume_from";

// Who has no replica of its own number takes another: in a shared folder there are enough, in one of its own it is the one that there is.
Rank ReplicaFor(Rank rank, const std::vector<Rank>& there) {
  if (std::binary_search(there.begin(), there.end(), rank)) return rank;
  return there[static_cast<size_t>(rank) % there.size()];
}

// Without those that no worker has finished its part of.
std::vector<StoredCheckpoint> Begun(const std::string& folder) {
  std::vector<StoredCheckpoint> found = ListCheckpoints(folder);
  std::erase_if(found, [](const StoredCheckpoint& c) { return c.replicas.empty(); });
  return found;
}

// Why the data of the job may be others than those of an earlier run.
absl::string_view LikelyCause(const JobSpec& spec) {
  if (spec.runs_script()) {
    return "give job.loader() a data set of the same length; with rounds or evaluations by steps, "
           "also keep workers.max, script.processes and the batch size";
  }
  return spec.data.format == "synthetic"
             ? "synthetic data depend on spec.train.seed and the sizes in spec.data, including the "
               "test set's: use the same values"
             : "use the same files and the same limits in spec.data, including the test set's. An "
               "earlier version read no tables and fewer kinds of files: set spec.data.path to "
               "just the directory that it read (CHANGELOG.md)";
}

}  // namespace

JobCheckpoints::JobCheckpoints(const JobParts& parts, std::string job_id, const JobSpec& spec,
                               const WorkloadFacts& facts, std::function<void()> on_thread_start)
    : parts_(parts),
      job_id_(std::move(job_id)),
      spec_(spec),
      facts_(facts),
      writer_(std::move(on_thread_start)) {}

std::string JobCheckpoints::RunFolder() const {
  return TrainingDirectory(RunDirectory(spec_, job_id_), facts_.training);
}

std::vector<StoredCheckpoint> JobCheckpoints::Found() const {
  std::vector<StoredCheckpoint> found;
  if (writes()) found = Begun(RunFolder());
  // Its first ones may not be whole. Later it has as many as a run keeps, and does not go back so far.
  const bool young = found.size() < static_cast<size_t>(spec_.checkpoint.keep);
  if (!young || spec_.checkpoint.resume_from.empty()) return found;
  std::vector<StoredCheckpoint> before =
      Begun(TrainingDirectory(spec_.checkpoint.resume_from, facts_.training));
  if (!found.empty())
    std::erase_if(before, [&](const StoredCheckpoint& c) { return c.id >= found.back().id; });
  std::move(before.begin(), before.end(), std::back_inserter(found));
  return found;
}

absl::Status JobCheckpoints::CheckFolder() const {
  const std::string folder = RunFolder();
  GG_RETURN_IF_ERROR(platform::MakeFolder(folder));
  return platform::CheckWritable((fs::path(folder) / "probe").string(), 1);
}

bool JobCheckpoints::IsOfThisRun(const StoredCheckpoint& checkpoint) const {
  return fs::path(checkpoint.folder).parent_path() == RunFolder();
}

bool JobCheckpoints::IsOfOtherData(const CheckpointManifest& manifest) const {
  // 0: not known. Workers that had joined a running job wrote that before 0.1.0 was released.
  return !facts_.relocates && manifest.data_fingerprint != 0 &&
         manifest.data_fingerprint != facts_.data;
}

absl::Status JobCheckpoints::Check(Workload& workload, JobReporter& reporter) {
  if (writes()) {
    const absl::Status writable = Annotate(CheckFolder(), "spec.checkpoint.folder");
    if (absl::IsResourceExhausted(writable)) {
      reporter.OnCheckpointTrouble(
          Annotate(writable, "no checkpoints are written until there is free space"));
    } else {
      GG_RETURN_IF_ERROR(writable);
    }
  }
  const std::string& from = spec_.checkpoint.resume_from;
  if (!from.empty()) {
    if (const std::string runs = ListCheckpoints(from).empty() ? AdviceOfRunsIn(from) : "";
        !runs.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat(kResumeFrom, ": ", from, " holds no checkpoints", runs));
    }
  }
  for (const StoredCheckpoint& checkpoint : Found()) {
    const auto manifest = CheckReplica(checkpoint, checkpoint.replicas.front());
    if (!manifest.ok()) continue;
    const bool of_script = manifest->recipe.has_value() && manifest->recipe->model == kScriptModel;
    if (of_script != spec_.runs_script()) {
      return absl::InvalidArgumentError(
          absl::StrCat(kResumeFrom, ": ", checkpoint.folder, " was written by ",
                       of_script ? "a script" : "the built-in engine",
                       ", and only the same kind of job can resume it"));
    }
    if (IsOfOtherData(*manifest)) {
      return absl::FailedPreconditionError(absl::StrCat(
          kResumeFrom, ": ", checkpoint.folder, " is of job ", manifest->job,
          ", which trained on different data, so its record of the samples read does not apply; ",
          LikelyCause(spec_)));
    }
    return Annotate(workload.CheckStored(Locate(checkpoint, *manifest)), kResumeFrom);
  }
  return absl::OkStatus();
}

CheckpointOffers JobCheckpoints::Offers(Rank rank, int size, JobReporter& reporter,
                                        const std::string& whole) {
  CheckpointOffers offers(size);
  candidates_.clear();
  const std::vector<StoredCheckpoint> found = Found();
  const bool is_private =
      std::ranges::all_of(found, [](const StoredCheckpoint& c) { return c.replicas.size() == 1; });
  for (const StoredCheckpoint& checkpoint : found) {
    if (candidates_.size() == CheckpointOffers::kMost) break;
    const Rank own = ReplicaFor(rank, checkpoint.replicas);
    for (const Rank replica : checkpoint.replicas) {
      // In a shared folder each of them is read by one worker; the others go by its word.
      if (replica != own && replica % size != rank) continue;
      absl::StatusOr<CheckpointManifest> manifest = CheckReplica(checkpoint, replica);
      if (!manifest.ok()) {
        reporter.OnCheckpointTrouble(
            Annotate(manifest.status(), absl::StrCat(NameOf(checkpoint.id), " is incomplete")));
        continue;
      }
      if (IsOfOtherData(*manifest)) continue;
      // Replicas that went with their machines are no reason to prefer an older checkpoint.
      const bool stands_for_all = manifest->writers > 0 || spec_.checkpoint.upload ||
                                  (is_private && NameOf(checkpoint.id) == whole);
      if (stands_for_all) {
        offers.AddAll(checkpoint.id, manifest->workers);
      } else {
        offers.Add(checkpoint.id, manifest->workers, replica);
      }
      // It may be the only valid one, so its reader must be ready to take it.
      if (replica == own || (stands_for_all && !candidates_.contains(checkpoint.id)))
        candidates_[checkpoint.id] = {checkpoint, *std::move(manifest)};
    }
  }
  return offers;
}

absl::Status JobCheckpoints::CheckLength(const StoredCheckpoint& checkpoint,
                                         const CheckpointManifest& manifest,
                                         const TrainingPlan& plan) const {
  // With fewer workers its own last one may be beyond max_steps, which counts those of the present ones: it is done then.
  if (IsOfThisRun(checkpoint) || facts_.relocates) return absl::OkStatus();
  const auto steps_per_epoch = static_cast<double>(plan.steps_per_epoch);
  // Half a step for what is lost in fractions of epochs.
  if (manifest.epochs * steps_per_epoch < static_cast<double>(plan.total_steps) + 0.5)
    return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrFormat(
      "%s: %s has been trained for %.4g epochs, and this job ends after %.4g: raise "
      "%s, which count from the beginning of the first run, "
      "or name an earlier checkpoint",
      kResumeFrom, checkpoint.folder, manifest.epochs,
      static_cast<double>(plan.total_steps) / steps_per_epoch,
      spec_.runs_script() ? "the script's epochs" : "spec.train.epochs or spec.train.max_steps"));
}

absl::StatusOr<TakenReplica> JobCheckpoints::Take(const CheckpointId& id, const TrainingPlan& plan,
                                                  Workload& workload) {
  const int64_t batch = workload.batch_size();
  TakenReplica taken;
  TrainingState& state = taken.state;
  state.standing = Standing::OfNewcomer(batch);
  const auto found = candidates_.find(id);
  if (found == candidates_.end()) return taken;
  Candidate candidate = std::move(found->second);
  candidates_.clear();
  GG_RETURN_IF_ERROR(CheckLength(candidate.checkpoint, candidate.manifest, plan));
  StoredReplica stored = Locate(candidate.checkpoint, candidate.manifest);
  stored.of_this_run = IsOfThisRun(candidate.checkpoint);
  const std::string outer_path = PathOfFile(candidate.checkpoint, candidate.manifest, kOuterSuffix);
  state = std::move(candidate.manifest.state);
  GG_ASSIGN_OR_RETURN(changes_, workload.Restore(stored, state.standing.updates));
  GG_ASSIGN_OR_RETURN(std::string outer_change,
                      RestoreOuterState(outer_path, spec_.exchange.outer_optimizer != "none",
                                        workload.device(), workload.stream(), workload.arena()));
  if (!outer_change.empty()) changes_.push_back(std::move(outer_change));
  state.standing.has_model = {true};
  state.standing.batches = {batch};
  if (facts_.relocates) GG_RETURN_IF_ERROR(workload.Relocate(plan, state));
  taken.epochs = candidate.manifest.epochs;
  return taken;
}

void JobCheckpoints::Save(const TrainingState& state, const ReplicaPlace& place,
                          Workload& workload) {
  const CheckpointId id{state.standing.checkpoints, place.view};
  if (!place.writes) return Tell(id, state, place, 0, 0, absl::OkStatus());
  const absl::Time asked = parts_.clock->Now();
  absl::StatusOr<ReplicaSnapshot> copy = workload.Snapshot();
  if (copy.ok()) {
    copy = WithOuterState(*std::move(copy), workload.device(), workload.stream(), workload.arena());
  }
  last_cost_seconds_ = absl::ToDoubleSeconds(parts_.clock->Now() - asked);
  if (!copy.ok()) return Tell(id, state, place, 0, 0, copy.status());
  if (!facts_.set_up_results.empty() && copy->recipe.has_value())
    copy->recipe->settings[SetUpResultsKey(spec_, job_id_)] = facts_.set_up_results;
  CheckpointManifest manifest;
  manifest.job = spec_.name;
  manifest.replica = place.rank;
  manifest.workers = place.workers;
  manifest.writers = place.writers;
  manifest.epochs = place.plan.EpochsAt(state.step);
  manifest.data_fingerprint = facts_.data;
  manifest.samples = workload.samples();
  manifest.state = state;
  auto write = [this, id, place, manifest = std::move(manifest), copy = *std::move(copy)] {
    const absl::Time begin = parts_.clock->Now();
    // In lock step the one before is whole on all workers: they would not have begun this one else.
    DeleteOldCheckpoints(RunFolder(), id, spec_.checkpoint.keep - 1);
    const absl::StatusOr<uint64_t> bytes = WriteReplica(RunFolder(), id, manifest, copy);
    const double seconds = absl::ToDoubleSeconds(parts_.clock->Now() - begin);
    last_cost_seconds_ += seconds;
    Tell(id, manifest.state, place, bytes.value_or(0), seconds, bytes.status());
    if (bytes.ok() && place.rank == 0 && spec_.checkpoint.upload && parts_.transfers != nullptr)
      parts_.transfers->UploadCheckpoint(NameOf(id), facts_.training,
                                         FilesOfReplica(RunFolder(), id, place.rank));
  };
  if (parts_.write_at_once) return parts_.write_at_once(write);
  writer_.Begin(std::move(write));
}

void JobCheckpoints::LeaveOut(const TrainingState& state, const ReplicaPlace& place) {
  Tell({state.standing.checkpoints, place.view}, state, place, 0, 0,
       absl::UnavailableError(kCheckpointLeftOut));
}

void JobCheckpoints::Tell(const CheckpointId& id, const TrainingState& state,
                          const ReplicaPlace& place, uint64_t bytes, double seconds,
                          const absl::Status& status) const {
  gossipgrad::v1::WorkerMessage message;
  auto& out = *message.mutable_checkpointed();
  out.set_job_id(job_id_);
  out.set_view(place.view);
  out.set_name(NameOf(id));
  out.set_step(state.step);
  out.set_epoch(place.plan.EpochsAt(state.step));
  out.set_workers(place.is_alone ? 1 : static_cast<uint32_t>(place.workers));
  out.set_bytes(bytes);
  out.set_seconds(seconds);
  if (!status.ok()) out.set_error(std::string(status.message()));
  if (place.writes)
    parts_.metrics->Add(CounterId::kCheckpoints, 1, status.ok() ? "written" : "failed");
  // On all members: the time of a former writer must not look overdue.
  if (status.ok()) {
    parts_.metrics->Set(GaugeId::kCheckpointTime,
                        absl::ToDoubleSeconds(parts_.clock->Now() - absl::UnixEpoch()));
    parts_.metrics->Set(GaugeId::kCheckpointDuration, seconds);
    parts_.metrics->Set(GaugeId::kCheckpointBytes, static_cast<double>(bytes));
  }
  parts_.send(std::move(message));
  if (!place.writes) return;
  const LogFields fields = {{"job", job_id_},
                            {"checkpoint", NameOf(id)},
                            {"seconds", absl::StrCat(seconds)},
                            {"bytes", absl::StrCat(bytes)},
                            {"reason", std::string(status.message())}};
  if (status.ok()) {
    parts_.log->Info("checkpoint written", fields);
  } else {
    parts_.log->Warning("no checkpoint", fields);
  }
}

}  // namespace gg
