// SPDX-License-Identifier: Apache-2.0
#include "coordinator/service/file_service.h"

#include <algorithm>
#include <functional>
#include <future>
#include <set>
#include <utility>
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "coordinator/service/wire.h"
#include "coordinator/state/lifecycle/job_life.h"
#include "coordinator/state/recovery/known_checkpoints.h"
#include "coordinator/state/recovery/save_history.h"
#include "core/checkpoint_id.h"
#include "core/status.h"
#include "core/utf8.h"
#include "files/backup.h"
#include "files/retention.h"
#include "security/grpc/tls.h"
#include "security/mac.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr int kMaxFileCalls = 128;  // each has a thread and a chunk
constexpr uint64_t kBytesOfAllChunks = 24 << 20;
constexpr uint64_t kMaxBlockChunkBytes = 1 << 20;  // gRPC's window grows by no more in a round trip
constexpr absl::Duration kPeerMemory = absl::Seconds(2);
constexpr absl::Duration kReconcileInterval = absl::Hours(1);
constexpr absl::Duration kReconcileRetry = absl::Seconds(10);
constexpr absl::Duration kBucketWarningInterval = absl::Minutes(10);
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
  bool is_starting;
  bool has_heir;
  std::string name;
  size_t kept_saves;
  std::set<std::string> needed_saves, hidden_saves;
};

absl::StatusOr<JobFileFacts> FileFactsOf(CoordinatorLoop& loop, const std::string& job_id) {
  return AskAndWait<JobFileFacts>(
      loop, [job_id](const ClusterState& state) -> absl::StatusOr<JobFileFacts> {
        const Job* const job = FindJobById(state, job_id);
        if (job == nullptr) return NoSuchJob(job_id);
        // The workers of such a job may still be saving what it has reached.
        const bool saves_on_cancel = job->spec.checkpoint.upload && !job->spec.script.ddp;
        const bool saves = job->state == JobState::kFailed ||
                           (job->state == JobState::kCancelled && saves_on_cancel);
        const absl::Duration grace = absl::Hours(saves ? 1 : 0);
        const uint64_t saved_view =
            job->checkpoints.empty() ? 0 : IdOf(job->checkpoints.back().name).view;
        const bool has_heir = std::ranges::any_of(state.jobs, [&](const auto& other) {
          return !IsFinal(other.second.state) && other.second.spec.checkpoint.resume_job == job_id;
        });
        return JobFileFacts{
            job->spec.script.archive,
            job->spec.checkpoint.resume_job,
            IsFinal(job->state) ? job->finished + grace : absl::InfiniteFuture(),
            job->state == JobState::kFailed,
            HasRefusedStartFromZero(*job) ? UINT64_MAX : std::max(job->first_view, saved_view),
            job->state == JobState::kStarting,
            has_heir,
            job->spec.name,
            KeptCheckpoints(job->spec),
            NeededSaves(state, *job),
            HiddenSaves(state, *job)};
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

absl::StatusOr<SparedSaves> SavesInUse(CoordinatorLoop& loop) {
  return AskAndWait<SparedSaves>(loop, NeededSavesByJob);
}

absl::StatusOr<std::vector<std::string>> OldJobs(CoordinatorLoop& loop) {
  return AskAndWait<std::vector<std::string>>(loop, [](const ClusterState& state) {
    std::vector<std::string> ids;
    for (const auto& [number, job] : state.jobs) {
      if (IsOld(state, job, RealClock().Now())) ids.push_back(job.id);
    }
    return ids;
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

void FileServiceImpl::ExpireJobs() {
  const absl::Time limit = RealClock().Now() - loop_->options().cluster.finished_ttl;
  for (const std::string& id : OldJobs(*loop_).value_or(std::vector<std::string>())) {
    if (store_->layout().DispensableSince(id) <= limit)
      loop_->Post(input::DeleteJob{.name = id, .is_expired = true});
  }
}

void FileServiceImpl::Collect() {
  const absl::StatusOr<std::set<std::string>> used = NamesInUse(*loop_);
  if (!used.ok()) return;
  store_->Spare(SavesInUse(*loop_).value_or(SparedSaves()));
  absl::Status status = store_->Collect(*used);
  if (RealClock().Now() >= next_reconciliation_) {
    const absl::StatusOr<std::set<std::string>> changed = store_->Reconcile();
    for (const std::string& id : changed.value_or(std::set<std::string>())) PublishUploads(id);
    if (changed.ok()) ExpireJobs();  // Until then, the bucket may have a result that is not listed.
    next_reconciliation_ =
        RealClock().Now() + (changed.ok() ? kReconcileInterval : kReconcileRetry);
    status.Update(changed.status());
    const absl::Status checked = changed.ok() ? store_->CheckBlocks() : absl::OkStatus();
    if (!checked.ok()) loop_->options().log(true, checked.message());
  }
  if (status.ok() || RealClock().Now() < next_warning_) return;
  next_warning_ = RealClock().Now() + kBucketWarningInterval;
  loop_->options().log(true, Annotate(status, "old files cannot be deleted yet").message());
}

void FileServiceImpl::CollectUntilEnd() {
  for (;;) {
    Collect();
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
  const StoreLayout& layout = store_->layout();
  const std::vector<Artifact> stored = layout.List(job_id);
  for (const Artifact& artifact : stored) {
    if (ParseCheckpointName(artifact.name()).has_value())
      listed.uploads[artifact.name()] = layout.Of(artifact).Begun();
  }
  for (const std::vector<Artifact>& parts : WholeSaves(stored))
    listed.uploads[SaveNameOf(parts.front())] = layout.Of(parts.front()).Begun();
  if (!job_id.empty() && !stored.empty()) loop_->Post(std::move(listed));
}

absl::StatusOr<UploadingJob> FileServiceImpl::Authorize(const grpc::ServerContext& context,
                                                        const v1::FileAccess& access,
                                                        const Artifact& artifact, Use use) {
  const bool is_archive = artifact.job_id().empty();
  if (access.job_id().empty()) {
    // Only a connection without TLS has no certificate.
    const absl::StatusOr<Certificate> caller = CallerOf(*context.auth_context());
    const bool is_user = caller.ok() ? caller->Has(Role::kSubmit) || caller->Has(Role::kAdmin)
                                     : absl::IsUnauthenticated(caller.status());
    if (is_user && (use != Use::kWrite || is_archive)) return UploadingJob();
  } else {
    // Workers may share a certificate, so only the token says whose job it is.
    GG_ASSIGN_OR_RETURN(const JobFileFacts own, FileFactsOf(*loop_, access.job_id()));
    const bool is_resumable = !IsOutput(artifact) || artifact.name() == kFilesArtifact;
    const bool is_input = is_archive ? artifact.name() == own.archive
                                     : artifact.job_id() == own.resume_job && is_resumable;
    const bool delivers_model =
        own.has_failed && (artifact.name().empty() || (use == Use::kWrite && IsOutput(artifact)));
    const std::optional<CheckpointPart> part = ParsePartName(artifact.name());
    const bool is_stale = use == Use::kWrite && part.has_value() && part->id.view < own.min_view;
    if (SameMac(access.token(), store_->TokenOf(access.job_id())) && !is_stale &&
        (RealClock().Now() < own.closes || delivers_model) &&
        (artifact.job_id() == access.job_id() || (is_input && use != Use::kWrite))) {
      if (own.is_starting && use == Use::kRead && !artifact.name().empty())
        loop_->Post(input::DownloadAdvanced{access.job_id()});
      if (use == Use::kWrite) store_->Spare({{access.job_id(), own.needed_saves}});
      return UploadingJob{own.resume_job, own.has_heir, own.kept_saves, own.name};
    }
  }
  return absl::PermissionDeniedError("this needs a worker of that job, before the job has ended");
}

grpc::Status FileServiceImpl::Serve(grpc::ServerContext& context,
                                    absl::FunctionRef<absl::Status()> work) {
  if (const absl::Status caller = CheckCaller(context); !caller.ok()) return ToGrpc(caller);
  if (store_ == nullptr) return ToGrpc(absl::FailedPreconditionError(kKeepsNoFiles));
  const absl::Status status =
      ++calls_ > kMaxFileCalls ? absl::UnavailableError("too many transfers") : work();
  --calls_;
  return ToGrpc(status);
}

grpc::Status FileServiceImpl::PutChunk(grpc::ServerContext* context,
                                       const v1::PutChunkRequest* request,
                                       v1::PutChunkResponse* response) {
  const Artifact& artifact = request->artifact();
  return Serve(*context, [&]() -> absl::Status {
    GG_ASSIGN_OR_RETURN(const UploadingJob job,
                        Authorize(*context, request->access(), artifact, Use::kWrite));
    GG_ASSIGN_OR_RETURN(*response, store_->Put(artifact, request->offset(), request->data(), job));
    if (response->complete()) PublishUploads(artifact.job_id());
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::GetChunk(grpc::ServerContext* context,
                                       const v1::GetChunkRequest* request,
                                       v1::GetChunkResponse* response) {
  return Serve(*context, [&]() -> absl::Status {
    GG_RETURN_IF_ERROR(
        Authorize(*context, request->access(), request->artifact(), Use::kRead).status());
    GG_ASSIGN_OR_RETURN(*response->mutable_data(),
                        store_->Get(request->artifact(), request->offset(), request->max_bytes()));
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::LocateBlocks(grpc::ServerContext* context,
                                           const v1::LocateBlocksRequest* request,
                                           v1::LocateBlocksResponse* response) {
  const Use use = request->writes() ? Use::kWrite : Use::kRead;
  return Serve(*context, [&]() -> absl::Status {
    GG_RETURN_IF_ERROR(Authorize(*context, request->access(), request->artifact(), use).status());
    const std::vector<std::string> hashes(request->hashes().begin(), request->hashes().end());
    if (request->is_corrupt()) return store_->Verify(request->artifact(), hashes);
    if (!std::ranges::all_of(request->content_md5(), absl::ascii_isgraph))
      return absl::InvalidArgumentError("the digest of the block is not in base64");
    GG_ASSIGN_OR_RETURN(const std::vector<std::string> urls,
                        store_->Locate(request->artifact(), use, hashes, request->content_md5()));
    response->mutable_urls()->Assign(urls.begin(), urls.end());
    return absl::OkStatus();
  });
}

uint64_t FileServiceImpl::ChunkBytesFor(const std::string& peer) {
  MutexLock lock(&peers_mu_);
  const absl::Time now = RealClock().Now();
  peers_[peer] = now;
  std::erase_if(peers_, [now](const auto& entry) { return now - entry.second > kPeerMemory; });
  return std::min(kMaxBlockChunkBytes, kBytesOfAllChunks / peers_.size());
}

// The signed URL is the caller's right.
grpc::Status FileServiceImpl::MoveBlock(grpc::ServerContext* context,
                                        const v1::MoveBlockRequest* request,
                                        v1::MoveBlockResponse* response) {
  response->set_max_bytes(ChunkBytesFor(context->peer()));
  return Serve(*context, [&] { return store_->MoveBlock(*request, *response); });
}

grpc::Status FileServiceImpl::ListArtifacts(grpc::ServerContext* context,
                                            const v1::ListArtifactsRequest* request,
                                            v1::ListArtifactsResponse* response) {
  Artifact wanted;
  wanted.set_job_id(request->job_id());
  return Serve(*context, [&]() -> absl::Status {
    GG_RETURN_IF_ERROR(Authorize(*context, request->access(), wanted, Use::kRead).status());
    GG_ASSIGN_OR_RETURN(const JobFileFacts job, FileFactsOf(*loop_, request->job_id()));
    std::vector<Artifact> stored = store_->List(request->job_id());
    // Workers restore the newest save that they see.
    if (const std::string& reader = request->access().job_id(); !reader.empty()) {
      GG_ASSIGN_OR_RETURN(const JobFileFacts own, FileFactsOf(*loop_, reader));
      std::erase_if(stored, [&](const Artifact& each) {
        return own.hidden_saves.contains(SaveNameOf(each));
      });
    }
    for (Artifact& archive : store_->layout().List("")) {
      if (archive.name() == job.archive) stored.push_back(std::move(archive));
    }
    response->mutable_artifacts()->Assign(stored.begin(), stored.end());
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::NotePull(grpc::ServerContext* context,
                                       const v1::NotePullRequest* request,
                                       v1::NotePullResponse* /*response*/) {
  return Serve(*context, [&] { return store_->NotePull(request->model()); });
}

grpc::Status FileServiceImpl::AnnounceModel(grpc::ServerContext* context,
                                            const v1::AnnounceModelRequest* request,
                                            v1::AnnounceModelResponse* /*response*/) {
  Artifact model;
  model.set_job_id(request->access().job_id());
  return Serve(*context, [&]() -> absl::Status {
    GG_RETURN_IF_ERROR(Authorize(*context, request->access(), model, Use::kWrite).status());
    if (const uint64_t room = store_->RoomForModel(); room < request->bytes()) {
      loop_->Post(input::ModelTooLarge{
          model.job_id(),
          absl::StrCat("the model will take ", InMiB(request->bytes()),
                       ", but the coordinator has room for ", InMiB(room),
                       ": `ggctl delete` finished jobs, raise gg-coordinator --files-gib, or give "
                       "it --files-bucket")});
    }
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::ProbeBucket(grpc::ServerContext* context,
                                          const v1::ProbeBucketRequest* /*request*/,
                                          v1::ProbeBucketResponse* response) {
  return Serve(*context, [&] {
    if (const BlockStore* const bucket = store_->bucket_blocks()) {
      response->set_bucket(bucket->storage().name());
      response->set_problem(ValidUtf8(bucket->Probe().message()));
    }
    return absl::OkStatus();
  });
}

grpc::Status FileServiceImpl::GetLog(grpc::ServerContext* context, const v1::GetLogRequest* request,
                                     v1::GetLogResponse* response) {
  if (const absl::Status caller = CheckCaller(*context); !caller.ok()) return ToGrpc(caller);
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

grpc::Status FileServiceImpl::SnapshotFiles(grpc::ServerContext* context,
                                            const v1::SnapshotFilesRequest* /*request*/,
                                            grpc::ServerWriter<v1::GetChunkResponse>* writer) {
  if (const absl::Status caller = CheckCaller(*context); !caller.ok()) return ToGrpc(caller);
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
  v1::GetChunkResponse last;
  last.set_omitted(OmittedFromBackup(store_));
  if (status.ok() && !last.omitted().empty()) writer->Write(last);
  return ToGrpc(status);
}

}  // namespace gg
