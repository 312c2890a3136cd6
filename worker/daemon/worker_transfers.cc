// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/worker_transfers.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <numeric>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/spec/first_job.h"
#include "core/spec/keeping.h"
#include "core/spec/script_rules.h"
#include "core/status.h"
#include "core/utf8.h"
#include "platform/file.h"
#include "proto/codec/job_spec_codec.h"
#include "worker/daemon/downloads.h"
#include "worker/daemon/job_directory.h"
#include "worker/daemon/output_owners.h"
#include "worker/job/job_files.h"

namespace gg {

std::string WorkerTransfers::Assignment::ShardName(int of_rank) const {
  return absl::StrCat(kShardPrefix, restarts, ".", of_rank);
}

void WorkerTransfers::Assignment::SetShards(const std::vector<int>& ranks) {
  for (const int other : ranks) {
    if (rank == 0) artifact.add_shards(ShardName(other));
    if (rank == other) artifact.set_name(ShardName(other));
  }
}

WorkerTransfers::Assignment WorkerTransfers::assignment() {
  MutexLock lock(&mu_);
  return assignment_;
}

FileClientOptions WorkerTransfers::ClientFor(const gossipgrad::v1::FileAccess& access,
                                             MayContinue may_continue) {
  FileClientOptions client = options_.client;
  client.access = access;
  client.may_continue = std::move(may_continue);
  client.warn = [this, access](const absl::Status& why) {
    Assignment job = assignment();
    job.access = access;
    Warn(job, why);
  };
  client.yields = [this] {
    MutexLock lock(&mu_);
    has_sent_ = true;
    return budget_.is_spent();
  };
  return client;
}

void WorkerTransfers::Observe(const gossipgrad::v1::Progress& progress) {
  const bool uploading = !uploads_.AwaitIdle(absl::InfinitePast());
  MutexLock lock(&mu_);
  if (progress.step() == 0 || progress.completing()) budget_ = {};
  budget_.Observe(progress.measured_steps(), progress.step_wait_seconds() + progress.step_seconds(),
                  std::exchange(has_sent_, false) || uploading);
}

absl::Status WorkerTransfers::Begin(const gossipgrad::v1::Assign& assign, const JobSpec& spec,
                                    const MayContinue& may_continue) {
  TakeKeeper();
  {
    MutexLock lock(&mu_);
    assignment_ = {};
    assignment_.artifact.set_name(kModelArtifact);
    assignment_.rank = assign.rank();
    assignment_.restarts = assign.restarts();
    assignment_.access.set_job_id(assign.job_id());
    assignment_.access.set_token(assign.file_token());
    assignment_.view = assign.view().number();
    const JobSpec given = FromProto(assign.spec());
    const std::filesystem::path output = spec.model.output;
    const bool uploads = spec.model.upload && !assign.file_token().empty();
    const bool is_unpacked =
        uploads && (!spec.script.archive.empty() || IsWorkersOwnPath(given.model.output));
    assignment_.job_directory =
        absl::StrCat(options_.job_directories, "/", FirstJobOf(spec, assign.job_id()));
    assignment_.output = !uploads                      ? ""
                         : FillsOutputDirectory(given) ? output.parent_path()
                                                       : output;
    if (is_unpacked && spec.script.ddp && given.model.output == kWrittenFilesOutput)
      assignment_.output = assignment_.job_directory;
    assignment_.owns_output =
        is_unpacked && assignment_.output.starts_with(assignment_.job_directory);
    assignment_.must_deliver = assignment_.owns_output || (uploads && options_.is_rented &&
                                                           !output.empty() && IsOnOwnDisk(output));
    const bool is_run = assignment_.must_deliver && spec.workers.dedicated && spec.runs_script();
    assignment_.final_weights = (is_unpacked || is_run) && !spec.script.ddp ? output : "";
    assignment_.checks_room =
        assign.rank() == 0 && assignment_.must_deliver && assign.first_start();
    assignment_.is_ddp = spec.script.ddp;
    if (!spec.script.ddp && assignment_.must_deliver && !options_.job_directories.empty()) {
      const std::string& directory = spec.script.directory;
      const bool loses_directory =
          is_run && options_.is_rented && directory != "/" && IsOnOwnDisk(directory);
      assignment_.saves_root = !spec.script.archive.empty()  ? assignment_.job_directory
                               : FillsOutputDirectory(given) ? assignment_.output
                               : loses_directory             ? directory
                                                             : "";
    }
    assignment_.resume_job = spec.checkpoint.resume_job;
    assignment_.checkpoints = RunDirectory(spec, assign.job_id());
    assignment_.drops_checkpoints =
        IsWorkersOwnPath(given.checkpoint.folder) && !HasScheduledCheckpoints(spec.checkpoint);
  }
  has_warned_ = false;
  GG_RETURN_IF_ERROR(PrepareDirectory(spec, may_continue));
  if (const Assignment job = assignment(); !job.saves_root.empty()) {
    auto earlier = NoteEarlierStarts(job.job_directory);
    MutexLock lock(&mu_);
    assignment_.earlier_start_nanos = std::move(earlier);
  }
  SetWriter(assign.rank() == 0 && !assign.joins(), assign.view().number(), may_continue);
  return may_continue();  // A script must not start without the files.
}

absl::Status WorkerTransfers::PrepareDirectory(const JobSpec& spec,
                                               const MayContinue& may_continue) {
  const std::string job_directory = assignment().job_directory;
  if (spec.script.archive.empty()) {
    if (IsWorkersOwnPath(spec.model.output) || IsWorkersOwnPath(spec.checkpoint.folder)) {
      return absl::PermissionDeniedError(
          "this worker has no writable --job-files or --cache-dir for the job's model and "
          "checkpoints: give it one, or submit with --no-keep");
    }
    if (spec.model.output.starts_with(job_directory) ||
        spec.checkpoint.folder.starts_with(job_directory))
      GG_RETURN_IF_ERROR(MarkJobStart(job_directory));
    if (!spec.workers.dedicated || spec.model.output.empty()) return absl::OkStatus();
    // A model that came with the image is not this job's result.
    if (assignment().must_deliver && !options_.job_directories.empty())
      GG_RETURN_IF_ERROR(MarkJobStart(job_directory));
    const std::filesystem::path directory = std::filesystem::path(spec.model.output).parent_path();
    return directory.empty() ? absl::OkStatus() : platform::MakeFolder(directory);
  }
  const std::string& root = options_.job_directories;
  const FileClientOptions client = ClientFor(assignment().access, may_continue);
  if (root.empty()) {
    return absl::PermissionDeniedError(
        "the uploaded directory: this worker has no writable --job-files or --cache-dir");
  }
  GG_RETURN_IF_ERROR(ClaimJobDirectory(job_directory, client.access.job_id(), may_continue));
  ForgetDeliveriesIn(job_directory);
  CollectJobDirectories(client, root);
  GG_RETURN_IF_ERROR(Annotate(InstallArchive(client, job_directory), "the uploaded directory"));
  options_.log->Info("script unpacked",
                     {{"job", client.access.job_id()}, {"directory", spec.script.directory}});
  // A directory for outputs is usually among the ignored ones.
  if (!spec.model.output.starts_with(root)) return absl::OkStatus();
  return platform::MakeFolder(std::filesystem::path(spec.model.output).parent_path());
}

std::shared_ptr<ScriptFileKeeper> WorkerTransfers::TakeKeeper() {
  MutexLock lock(&mu_);
  return std::exchange(keeper_, nullptr);
}

void WorkerTransfers::SetWriter(bool is_writer, uint64_t view, const MayContinue& may_continue) {
  const Assignment job = assignment();
  std::shared_ptr<ScriptFileKeeper> keeper = TakeKeeper();
  if (!is_writer && keeper != nullptr)
    keeper->Finish(ScriptFiles::Scope::kSavesAndLogs, may_continue).IgnoreError();
  if (!is_writer || job.saves_root.empty()) return;
  if (keeper == nullptr) {
    const auto below_root = [&](const std::filesystem::path& path) {
      return path.lexically_relative(job.saves_root).string();
    };
    const std::string output = below_root(job.output);
    FileClientOptions client = ClientFor(job.access, may_continue);
    client.yields = FileClientOptions().yields;  // They are the only copy, and seldom change.
    auto started = ScriptFileKeeper::Start(
        {.client = std::move(client),
         .root = job.saves_root,
         .scratch = std::filesystem::path(job.job_directory) / kWorkersOwnDirectory,
         .origin = OriginOf(job.job_directory),
         .view = view,
         .resume_job = job.resume_job,
         .rule = {.arrived_nanos = InputNanosIn(job.job_directory),
                  .joined_nanos = job.joined_nanos > 0 ? job.joined_nanos : INT64_MAX,
                  .earlier_start_nanos = job.earlier_start_nanos,
                  .output = job.output == job.final_weights || output == "." ? "" : output + "/",
                  .skipped = {below_root(job.final_weights), below_root(job.checkpoints)}}});
    if (!started.ok()) {
      if (may_continue().ok())
        Warn(job, Annotate(started.status(), "this worker lacks the files that the script saved"));
      return;
    }
    keeper = *std::move(started);
    keeper->SetJoined(job.joined_nanos);
  }
  MutexLock lock(&mu_);
  keeper_ = std::move(keeper);
}

absl::Status WorkerTransfers::FinishScriptFiles(const Assignment& job,
                                                const MayContinue& may_continue) {
  const std::shared_ptr<ScriptFileKeeper> keeper = TakeKeeper();
  if (keeper == nullptr) return absl::OkStatus();
  const absl::Status status = keeper->Finish(ScriptFiles::Scope::kAll, may_continue);
  if (status.ok() || !may_continue().ok()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("the files that the script saved were not uploaded, and are only in ",
                   job.saves_root, ": ", status.message()));
}

absl::Status WorkerTransfers::Upload(const gossipgrad::v1::FileAccess& access,
                                     const std::string& name, MayContinue may_continue,
                                     absl::FunctionRef<absl::Status(FileClient&)> upload) {
  const absl::Time began = RealClock().Now();
  FileClient client(ClientFor(access, std::move(may_continue)));
  GG_RETURN_IF_ERROR(upload(client));
  options_.log->Info("uploaded",
                     {{"job", access.job_id()},
                      {"name", name},
                      {"seconds", absl::StrCat(absl::ToDoubleSeconds(RealClock().Now() - began))}});
  return absl::OkStatus();
}

void WorkerTransfers::Warn(const Assignment& job, const absl::Status& why) const {
  options_.log->Warning(why.message(), {{"job", job.access.job_id()}});
  gossipgrad::v1::WorkerMessage message;
  gossipgrad::v1::Incident& incident = *message.mutable_incident();
  incident.set_job_id(job.access.job_id());
  incident.set_view(job.view);
  incident.set_reason(std::string(IncidentOf(IncidentKind::kUpload).reason));
  incident.set_detail(ValidUtf8(why.message()));
  options_.send(std::move(message));
}

void WorkerTransfers::UploadCheckpoint(const std::string& name, uint32_t training,
                                       const std::vector<std::string>& paths) {
  const Assignment job = assignment();
  // Opened now, since newer checkpoints will delete it.
  const auto files = std::make_shared<absl::StatusOr<ArtifactReader>>(ArtifactReader::Open(paths));
  uploads_.Post(absl::StrCat(job.access.job_id(), " ", training),
                [this, job, name, training, files] {
                  Artifact artifact;
                  artifact.set_name(name);
                  artifact.set_training(training);
                  artifact.set_job_id(job.access.job_id());
                  const auto upload = [&](FileClient& client) {
                    return files->ok() ? client.Upload(artifact, **files) : files->status();
                  };
                  const auto may_continue = [&] {
                    return *job.is_trained && job.drops_checkpoints
                               ? absl::PermissionDeniedError("the model is stored")
                               : uploads_.MayContinue();
                  };
                  const absl::Status status = Upload(job.access, name, may_continue, upload);
                  if (absl::IsPermissionDenied(status)) return;  // the job has ended
                  if (!has_warned_.exchange(!status.ok()) && !status.ok())
                    Warn(job, Annotate(status, name + " is only on the workers"));
                });
}

absl::Status WorkerTransfers::UploadModel(const Delivery& delivery,
                                          const MayContinue& may_continue) {
  return Upload(delivery.access, delivery.artifact.name(), may_continue,
                [&](FileClient& client) { return UploadOutput(delivery, client); });
}

std::string WorkerTransfers::OutputToDeliver() {
  const Assignment job = assignment();
  return job.must_deliver ? job.output : "";
}

void WorkerTransfers::MarkProgramStart() {
  const Assignment job = assignment();
  if (!job.output.empty() && !options_.job_directories.empty())
    MarkStart(job.job_directory, job.view);
}

absl::Status WorkerTransfers::DivideOutput(const OutputDivision& division) {
  Assignment job = assignment();
  if (job.output.empty()) return absl::OkStatus();
  GG_ASSIGN_OR_RETURN(const FileTree own, ListOutput(job));
  const StartsByFile starts = StartsOfFiles(job, own, division.inherited);
  GG_ASSIGN_OR_RETURN(const auto lists, division.gather(ListOfFiles(starts)));
  std::set<int> owners;
  for (const auto& [path, rank] : OwnersOfFiles(lists)) {
    if (rank != job.rank && own.contains(path)) job.skipped.insert(path);
    if (rank > 0) owners.insert(rank);
  }
  const std::vector<int> shards(owners.begin(), owners.end());
  job.SetShards(shards);
  MutexLock lock(&mu_);
  assignment_ = job;
  return absl::OkStatus();
}

bool WorkerTransfers::KeepForLater(const Delivery& delivery) {
  if (!RememberDelivery(delivery, options_.client.coordinator).ok()) return false;
  MutexLock lock(&mu_);
  undelivered_since_ = RealClock().Now();
  return true;
}

void WorkerTransfers::OnInterrupted() {
  Observe({});
  const Assignment job = assignment();
  if (IsWrittenByJob(job.final_weights, job.job_directory)) UploadModelLater(job);
  if (const std::shared_ptr<ScriptFileKeeper> keeper = TakeKeeper()) {
    // A successor needs these first, so they do not queue behind a checkpoint.
    last_saves_.Post(job.saves_root, [this, keeper] {
      keeper
          ->Finish(ScriptFiles::Scope::kSavesAndLogs, [this] { return last_saves_.MayContinue(); })
          .IgnoreError();
    });
    uploads_.Post(job.saves_root + " files", [this] {
      while (!last_saves_.AwaitIdle(RealClock().Now() + absl::Milliseconds(100)) &&
             uploads_.MayContinue().ok()) {
      }
    });
  }
}

// The members cannot compare their files any more, so each uploads a shard, even an empty one.
void WorkerTransfers::SalvageOutput(int members) {
  Assignment job = assignment();
  std::vector<int> others(members - 1);
  std::iota(others.begin(), others.end(), 1);
  job.SetShards(others);
  if (job.must_deliver && (job.has_shard() || CheckOutputIsWritten(job).ok()))
    UploadModelLater(job);
}

void WorkerTransfers::UploadModelLater(const Assignment& job) {
  uploads_.Post(job.output, [this, job] {
    const absl::Status status = UploadModel(job, [this] { return uploads_.MayContinue(); });
    if (status.ok()) return;
    options_.log->Warning(Annotate(status, job.output + " was not uploaded").message());
    KeepForLater(job);
  });
}

absl::Status WorkerTransfers::Finish(bool with_model, const MayContinue& may_continue) {
  Observe({});
  Assignment job = assignment();
  job.artifact.set_is_final(true);
  // These go first, since a stored model may be pulled at once.
  const absl::Status files = FinishScriptFiles(job, may_continue);
  // A program may well write nothing, or only to a shared disk.
  if (with_model && job.has_written_files() && !CheckOutputIsWritten(job).ok()) job.output.clear();
  if ((with_model || job.has_shard()) && !job.output.empty()) {
    const absl::Status written = with_model ? CheckOutputIsWritten(job) : absl::OkStatus();
    const absl::Status status = Annotate(
        written.ok() ? UploadModel(job, may_continue) : written,
        with_model ? absl::StrCat("the model ", job.output, " was not uploaded")
                   : absl::StrCat("this machine's files in ", job.output, " were not uploaded"));
    if (!status.ok()) Warn(job, status);
    if (!status.ok() && job.must_deliver) {
      const bool retries = written.ok() && job.owns_output && KeepForLater(job);
      return absl::FailedPreconditionError(absl::StrCat(
          status.message(),
          retries ? ". The worker keeps it and tries again, and then `ggctl model pull` gets it"
                  : ""));
    }
    *job.is_trained = status.ok();
    if (std::error_code ignored; status.ok() && job.drops_checkpoints)
      std::filesystem::remove_all(job.checkpoints, ignored);
  }
  GG_RETURN_IF_ERROR(files);
  while (!uploads_.AwaitIdle(RealClock().Now() + absl::Milliseconds(100)) && may_continue().ok()) {
  }
  return absl::OkStatus();
}

void WorkerTransfers::OnPrepared(const gossipgrad::v1::Prepared& prepared) {
  MutexLock lock(&mu_);
  if (!assignment_.saves_root.empty() && assignment_.joined_nanos == 0) {
    assignment_.joined_nanos = MarkJoin(assignment_.job_directory);
    if (keeper_ != nullptr) keeper_->SetJoined(assignment_.joined_nanos);
  }
  // A DDP program chooses its own format, so only the smallest usual one can fail its job.
  const bool may_have_16_bits = prepared.sends_16_bits() || assignment_.is_ddp;
  const uint64_t bytes = prepared.parameter_count() * (may_have_16_bits ? 2 : 4);
  if (bytes == 0 || !std::exchange(assignment_.checks_room, false)) return;
  downloads_.Post("room", [this, bytes, access = assignment_.access] {
    FileClient client(ClientFor(access, [this] { return downloads_.MayContinue(); }));
    client.AnnounceModel(bytes).IgnoreError();  // The upload reports a lasting fault.
  });
}

void WorkerTransfers::RetryDeliveries() {
  const auto may_continue = [this] { return uploads_.MayContinue(); };
  const auto pending = [this] {
    return PendingDeliveries(options_.job_directories, options_.client.coordinator);
  };
  const absl::Time began = RealClock().Now();
  if (began < next_delivery_) return;
  for (const Delivery& delivery : pending()) {
    const absl::Status status = UploadModel(delivery, may_continue);
    // The job was deleted, or has ended in another way.
    if (status.ok() || absl::IsNotFound(status) || absl::IsPermissionDenied(status))
      ForgetDelivery(delivery);
  }
  // Each try reads the whole output, which must not keep the disk busy.
  next_delivery_ = RealClock().Now() + std::min(absl::Minutes(2), 5 * (RealClock().Now() - began));
  const bool is_delivered = pending().empty();
  MutexLock lock(&mu_);
  if (is_delivered) {
    undelivered_since_ = absl::InfinitePast();
  } else if (undelivered_since_ == absl::InfinitePast()) {  // The worker has restarted.
    undelivered_since_ = RealClock().Now();
  }
}

void WorkerTransfers::Maintain() {
  const absl::Time now = RealClock().Now();
  if (now >= next_retry_) {
    next_retry_ = now + absl::Seconds(5);
    if (uploads_.AwaitIdle(absl::InfinitePast()))
      uploads_.Post("undelivered", [this] { RetryDeliveries(); });
  }
  if (now >= next_collection_) {
    next_collection_ = now + absl::Seconds(20);
    collections_.Post("", [this] {
      CollectJobDirectories(ClientFor({}, [this] { return collections_.MayContinue(); }),
                            options_.job_directories);
    });
  }
}

bool WorkerTransfers::IsBusy() {
  if (!uploads_.AwaitIdle(absl::InfinitePast()) || !downloads_.AwaitIdle(absl::InfinitePast()))
    return true;
  MutexLock lock(&mu_);
  return RealClock().Now() - undelivered_since_ < absl::Hours(24);
}

void WorkerTransfers::Find(const gossipgrad::v1::FindCheckpoint& order) {
  downloads_.Post(order.job_id(), [this, order] {
    const JobSpec spec =
        InJobDirectory(FromProto(order.spec()), options_.job_directories, order.job_id());
    gossipgrad::v1::WorkerMessage message;
    gossipgrad::v1::CheckpointFound& found = *message.mutable_checkpoint_found();
    found.set_job_id(order.job_id());
    const absl::Status allowed =
        CheckJobFiles(spec, options_.job_files, options_.data_urls, options_.job_directories);
    if (!order.fetch_from().empty()) {
      gossipgrad::v1::FileAccess access;
      access.set_job_id(order.job_id());
      access.set_token(order.file_token());
      const FileClientOptions client =
          ClientFor(access, [this] { return downloads_.MayContinue(); });
      const absl::Status fetched =
          allowed.ok() ? FetchCheckpoint(client, spec, order.fetch_from()) : allowed;
      found.set_fetch_error(ValidUtf8(fetched.message()));
    }
    if (allowed.ok()) found.set_name(NewestLocalCheckpoint(spec, order.job_id()));
    options_.send(std::move(message));
  });
}

}  // namespace gg
