// SPDX-License-Identifier: Apache-2.0
#include "worker/daemon/worker_transfers.h"

#include <filesystem>
#include <memory>
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/status.h"
#include "core/utf8.h"
#include "model/file.h"
#include "proto/codec/job_spec_codec.h"
#include "worker/daemon/downloads.h"
#include "worker/job/job_files.h"

namespace gg {

WorkerTransfers::Assignment WorkerTransfers::assignment() {
  MutexLock lock(&mu_);
  return assignment_;
}

FileClientOptions WorkerTransfers::ClientFor(const gossipgrad::v1::FileAccess& access,
                                             MayContinue may_continue) {
  FileClientOptions client = options_.client;
  client.access = access;
  client.may_continue = std::move(may_continue);
  client.yields = [this] {
    MutexLock lock(&mu_);
    return budget_.is_spent();
  };
  return client;
}

void WorkerTransfers::Observe(const gossipgrad::v1::Progress& progress) {
  const bool uploading = !uploads_.AwaitIdle(absl::InfinitePast());
  MutexLock lock(&mu_);
  if (progress.step() == 0 || progress.completing()) budget_ = {};
  budget_.Observe(progress.measured_steps(), progress.step_wait_seconds() + progress.step_seconds(),
                  uploading);
}

absl::Status WorkerTransfers::Begin(const gossipgrad::v1::Assign& assign, const JobSpec& spec,
                                    const MayContinue& may_continue) {
  {
    MutexLock lock(&mu_);
    assignment_.access.set_job_id(assign.job_id());
    assignment_.access.set_token(assign.file_token());
    assignment_.view = assign.view().number();
    assignment_.model = spec.model.upload && !assign.file_token().empty() ? spec.model.output : "";
    assignment_.rescues = !spec.script.archive.empty() && !spec.script.ddp;
  }
  has_warned_ = false;
  if (spec.script.archive.empty()) return absl::OkStatus();
  const std::string& root = options_.job_directories;
  const FileClientOptions client = ClientFor(assignment().access, may_continue);
  CollectJobDirectories(client, root);
  GG_RETURN_IF_ERROR(Annotate(InstallArchive(client, root), "the uploaded directory"));
  options_.log->Info("script unpacked",
                     {{"job", assign.job_id()}, {"directory", spec.script.directory}});
  // A directory for outputs is usually among the ignored ones.
  if (!spec.model.output.starts_with(root)) return absl::OkStatus();
  return model::MakeFolder(std::filesystem::path(spec.model.output).parent_path());
}

absl::Status WorkerTransfers::Upload(const Assignment& job, const std::string& name,
                                     uint32_t training, const absl::StatusOr<ArtifactReader>& files,
                                     MayContinue may_continue) {
  GG_RETURN_IF_ERROR(files.status());
  const absl::Time began = RealClock().Now();
  Artifact artifact;
  artifact.set_job_id(job.access.job_id());
  artifact.set_name(name);
  artifact.set_training(training);
  GG_RETURN_IF_ERROR(
      FileClient(ClientFor(job.access, std::move(may_continue))).Upload(artifact, *files));
  options_.log->Info("uploaded",
                     {{"job", artifact.job_id()},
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
  uploads_.Post(
      absl::StrCat(job.access.job_id(), " ", training), [this, job, name, training, files] {
        const absl::Status status =
            Upload(job, name, training, *files, [this] { return uploads_.MayContinue(); });
        if (absl::IsPermissionDenied(status)) return;  // the job has ended
        if (!has_warned_.exchange(!status.ok()) && !status.ok())
          Warn(job, Annotate(status, name + " is only on the workers"));
      });
}

bool WorkerTransfers::HasModel(const Assignment& job) const {
  return IsWrittenByJob(job.model,
                        absl::StrCat(options_.job_directories, "/", job.access.job_id()));
}

absl::Status WorkerTransfers::UploadModel(const Assignment& job, MayContinue may_continue) {
  std::vector<std::string> paths = {job.model};
  // A large ONNX model has its weights beside it.
  if (model::FileBytes(job.model + ".data").ok()) paths.push_back(job.model + ".data");
  return Upload(job, kModelArtifact, 0, ArtifactReader::Open(paths), std::move(may_continue));
}

void WorkerTransfers::OnInterrupted() {
  Observe({});
  const Assignment job = assignment();
  if (!job.rescues || !HasModel(job)) return;
  uploads_.Post(job.model, [this, job] {
    const absl::Status status = UploadModel(job, [this] { return uploads_.MayContinue(); });
    if (!status.ok())
      options_.log->Warning(Annotate(status, job.model + " was not uploaded").message());
  });
}

void WorkerTransfers::Finish(bool with_model, const MayContinue& may_continue) {
  Observe({});
  const Assignment job = assignment();
  if (with_model && !job.model.empty()) {
    const absl::Status status =
        HasModel(job)
            ? UploadModel(job, may_continue)
            : absl::NotFoundError("the program has not written it; check spec.model.output");
    if (!status.ok())
      Warn(job, Annotate(status, absl::StrCat("the model ", job.model, " was not uploaded")));
  }
  while (!uploads_.AwaitIdle(RealClock().Now() + absl::Milliseconds(100)) && may_continue().ok()) {
  }
}

void WorkerTransfers::Find(const gossipgrad::v1::FindCheckpoint& order) {
  downloads_.Post(order.job_id(), [this, order] {
    const JobSpec spec =
        InJobDirectory(FromProto(order.spec()), options_.job_directories, order.job_id());
    gossipgrad::v1::WorkerMessage message;
    gossipgrad::v1::CheckpointFound& found = *message.mutable_checkpoint_found();
    found.set_job_id(order.job_id());
    const absl::Status allowed = CheckJobFiles(spec, options_.job_files, options_.data_urls);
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
