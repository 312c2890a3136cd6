// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/file_service.h"

#include <functional>
#include <future>
#include <set>
#include <utility>
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/recovery/known_checkpoints.h"
#include "core/checkpoint_id.h"
#include "core/status.h"
#include "files/backup.h"
#include "security/grpc/tls.h"
#include "security/mac.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr int kMaxFileCalls = 32;  // each has a thread and a chunk
constexpr absl::Duration kCollectInterval = absl::Seconds(2);

// `query` must own what it uses, since it may run after the timeout.
template <typename T>
absl::StatusOr<T> AskAndWait(CoordinatorLoop& loop,
                             std::function<absl::StatusOr<T>(const ClusterState&)> query) {
  std::packaged_task<absl::StatusOr<T>(const ClusterState&)> task(std::move(query));
  auto answer = task.get_future();
  if (loop.Ask(std::move(task)) &&
      answer.wait_for(std::chrono::seconds(10)) == std::future_status::ready)
    return answer.get();
  return absl::UnavailableError("the coordinator is not serving, or overloaded");
}

struct JobFileFacts {
  std::string archive, resume_job;
  absl::Time closes;  // to its workers
  bool has_failed;    // its model may still come
  uint64_t min_view;  // A save of an earlier start must not replace one of a later start.
};

absl::StatusOr<JobFileFacts> FileFactsOf(CoordinatorLoop& loop, const std::string& job_id) {
  return AskAndWait<JobFileFacts>(
      loop, [job_id](const ClusterState& state) -> absl::StatusOr<JobFileFacts> {
        const Job* const job = FindJobById(state, job_id);
        if (job == nullptr) return NoSuchJob(job_id);
        // The workers of a failed job may still be saving what it has reached.
        const absl::Duration grace = absl::Hours(job->state == JobState::kFailed ? 1 : 0);
        const uint64_t saved_view =
            job->checkpoints.empty() ? 0 : IdOf(job->checkpoints.back().name).view;
        return JobFileFacts{job->spec.script.archive, job->spec.checkpoint.resume_job,
                            IsFinal(job->state) ? job->finished + grace : absl::InfiniteFuture(),
                            job->state == JobState::kFailed, std::max(job->first_view, saved_view)};
      });
}

// Job ids, and the names of their archives.
absl::StatusOr<std::set<std::string>> NamesInUse(CoordinatorLoop& loop) {
  return AskAndWait<std::set<std::string>>(loop, [](const ClusterState& state) {
    std::set<std::string> names;
    for (const auto& [number, job] : state.jobs) names.insert({job.id, job.spec.script.archive});
    names.erase("");
    return names;
  });
}

}  // namespace

FileServiceImpl::~FileServiceImpl() {
  {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    monitor_.changed.NotifyAll();
  }
  if (collector_.joinable()) collector_.join();
}

void FileServiceImpl::Start() {
  if (store_ == nullptr) return;
  for (const std::string& id : NamesInUse(*loop_).value_or(std::set<std::string>()))
    PublishUploads(id);
  collector_ = std::thread([this] { CollectUntilEnd(); });
}

void FileServiceImpl::CollectUntilEnd() {
  for (;;) {
    if (const auto used = NamesInUse(*loop_); used.ok()) store_->Collect(*used);
    MutexLock lock(&monitor_.mu);
    if (RealClock().Await(
            monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ending_; },
            RealClock().Now() + kCollectInterval))
      return;
  }
}

void FileServiceImpl::PublishUploads(const std::string& job_id) {
  MutexLock lock(&monitor_.mu);
  input::CheckpointsUploaded listed{job_id, {}};
  for (const auto& [artifact, begun] : store_->List(job_id)) {
    if (ParseCheckpointName(artifact.name()).has_value()) listed.uploads[artifact.name()] = begun;
  }
  if (const auto whole = store_->NewestWhole(job_id))
    listed.uploads[NameOf(whole->first)] = whole->second;
  if (!listed.uploads.empty()) loop_->Post(std::move(listed));
}

grpc::Status FileServiceImpl::Serve(const grpc::ServerContext& context,
                                    const v1::FileAccess& access, const Artifact& artifact, Use use,
                                    absl::FunctionRef<absl::Status()> work) {
  const auto authorize = [&]() -> absl::Status {
    if (store_ == nullptr) return absl::FailedPreconditionError(kKeepsNoFiles);
    const bool is_archive = artifact.job_id().empty();
    if (access.job_id().empty()) {
      // Only a connection without TLS has no certificate.
      const absl::StatusOr<Certificate> caller = CallerOf(*context.auth_context());
      const bool is_user = caller.ok() ? caller->Has(Role::kSubmit) || caller->Has(Role::kAdmin)
                                       : absl::IsUnauthenticated(caller.status());
      if (is_user && (use != Use::kWrite || is_archive)) return absl::OkStatus();
    } else {
      // Workers may share a certificate, so only the token says whose job it is.
      GG_ASSIGN_OR_RETURN(const JobFileFacts own, FileFactsOf(*loop_, access.job_id()));
      const bool is_input =
          is_archive ? artifact.name() == own.archive
                     : artifact.job_id() == own.resume_job && artifact.name() != kModelArtifact;
      const bool delivers_model =
          own.has_failed &&
          (artifact.name().empty() || (use == Use::kWrite && artifact.name() == kModelArtifact));
      const std::optional<CheckpointPart> part = ParsePartName(artifact.name());
      const bool is_stale = use == Use::kWrite && part.has_value() && part->id.view < own.min_view;
      if (SameMac(access.token(), store_->TokenOf(access.job_id())) && !is_stale &&
          (RealClock().Now() < own.closes || delivers_model) &&
          (artifact.job_id() == access.job_id() || (is_input && use != Use::kWrite)))
        return absl::OkStatus();
    }
    return absl::PermissionDeniedError("this needs a worker of that job, before the job has ended");
  };
  absl::Status status =
      ++calls_ > kMaxFileCalls ? absl::UnavailableError("too many transfers") : authorize();
  if (status.ok()) status = work();
  --calls_;
  return ToGrpc(status);
}

grpc::Status FileServiceImpl::PutChunk(grpc::ServerContext* context,
                                       const v1::PutChunkRequest* request,
                                       v1::PutChunkResponse* response) {
  const Artifact& artifact = request->artifact();
  return Serve(*context, request->access(), artifact, Use::kWrite, [&]() -> absl::Status {
    GG_ASSIGN_OR_RETURN(*response, store_->Put(artifact, request->offset(), request->data()));
    if (response->complete()) PublishUploads(artifact.job_id());
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::GetChunk(grpc::ServerContext* context,
                                       const v1::GetChunkRequest* request,
                                       v1::GetChunkResponse* response) {
  return Serve(*context, request->access(), request->artifact(), Use::kRead, [&]() -> absl::Status {
    GG_ASSIGN_OR_RETURN(*response->mutable_data(),
                        store_->Get(request->artifact(), request->offset(), request->max_bytes()));
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::ListArtifacts(grpc::ServerContext* context,
                                            const v1::ListArtifactsRequest* request,
                                            v1::ListArtifactsResponse* response) {
  Artifact any;
  any.set_job_id(request->job_id());
  return Serve(*context, request->access(), any, Use::kRead, [&]() -> absl::Status {
    GG_ASSIGN_OR_RETURN(const JobFileFacts job, FileFactsOf(*loop_, request->job_id()));
    if (request->wants_room()) response->set_room_bytes(store_->Room());
    for (FileStore::Stored& own : store_->List(request->job_id()))
      *response->add_artifacts() = std::move(own.artifact);
    for (FileStore::Stored& archive : store_->List("")) {
      if (archive.artifact.name() == job.archive)
        *response->add_artifacts() = std::move(archive.artifact);
    }
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::GetLog(grpc::ServerContext* /*context*/,
                                     const v1::GetLogRequest* request,
                                     v1::GetLogResponse* response) {
  if (store_ == nullptr) return ToGrpc(absl::FailedPreconditionError(kKeepsNoFiles));
  const absl::StatusOr<std::string> id = AskAndWait<std::string>(
      *loop_, [name = request->job()](const ClusterState& state) -> absl::StatusOr<std::string> {
        const Job* const job = FindJob(state, name);
        if (job == nullptr) return NoSuchJob(name);
        return job->id;
      });
  if (!id.ok()) return ToGrpc(id.status());
  response->set_job_id(*id);
  for (const uint32_t segment : store_->logs().Segments(*id)) response->add_segments(segment);
  if (request->has_segment()) response->set_data(store_->logs().Read(*id, request->segment()));
  return grpc::Status::OK;
}

grpc::Status FileServiceImpl::SnapshotFiles(grpc::ServerContext* /*context*/,
                                            const v1::SnapshotFilesRequest* /*request*/,
                                            grpc::ServerWriter<v1::GetChunkResponse>* writer) {
  const BackupPlaces places{loop_->options().store_path, ca_directory_};
  if (places.store.empty() || (store_ == nullptr && places.ca.empty())) return grpc::Status::OK;
  if (is_backing_up_.exchange(true))
    return ToGrpc(absl::AbortedError("another snapshot is under way: take one at a time"));
  const absl::Status status = WriteBackup(places, store_, [writer](absl::string_view bytes) {
    v1::GetChunkResponse chunk;
    chunk.set_data(bytes.data(), bytes.size());
    return writer->Write(chunk) ? absl::OkStatus()
                                : absl::CancelledError("the client disconnected");
  });
  is_backing_up_ = false;
  return ToGrpc(status);
}

}  // namespace gg
