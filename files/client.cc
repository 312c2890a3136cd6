// SPDX-License-Identifier: Apache-2.0
#include "files/client.h"

#include <grpcpp/grpcpp.h>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "core/clock.h"
#include "core/status.h"
#include "platform/file.h"
#include "platform/file_lock.h"
#include "platform/pause.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

// Only one chunk is in flight, so a heartbeat never queues behind more than about this.
constexpr absl::Duration kChunkTime = absl::Milliseconds(500);
constexpr uint64_t kMinChunkBytes = 32 << 10;
constexpr absl::Duration kChunkTimeout = absl::Seconds(60);
constexpr absl::Duration kTransferSlice = absl::Milliseconds(100);
// A yielding upload pauses for so many times what a chunk took.
constexpr int kYieldFactor = 11;

std::shared_ptr<grpc::Channel> ConnectForFiles(const FileClientOptions& options) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  return grpc::CreateCustomChannel(options.coordinator,
                                   options.tls == nullptr
                                       ? grpc::InsecureChannelCredentials()
                                       : options.tls->ForClient(Role::kCoordinator, ""),
                                   arguments);
}

}  // namespace

FileClient::FileClient(FileClientOptions options)
    : options_(std::move(options)), chunk_bytes_(kMinChunkBytes) {}

absl::Status FileClient::Pause(absl::Duration time) const {
  for (; time > absl::ZeroDuration(); time -= kTransferSlice) {
    GG_RETURN_IF_ERROR(options_.may_continue());
    PauseFor(std::min(time, kTransferSlice));
  }
  return absl::OkStatus();
}

template <typename Request, typename Response>
absl::StatusOr<Response> FileClient::Call(Method<Request, Response> method, Request request) {
  if (!request.has_access()) *request.mutable_access() = options_.access;
  for (const absl::Time deadline = RealClock().Now() + options_.timeout;;) {
    if (stub_ == nullptr) stub_ = v1::FileService::NewStub(ConnectForFiles(options_));
    const absl::Time began = RealClock().Now();
    grpc::CompletionQueue queue;
    grpc::ClientContext context;
    context.set_deadline(
        absl::ToChronoTime(absl::Now() + std::min(kChunkTimeout, options_.timeout)));
    Response response;
    grpc::Status ended;
    const auto call = ((*stub_).*method)(&context, request, &queue);
    call->Finish(&response, &ended, this);
    absl::Status stopped = options_.may_continue();
    void* tag = nullptr;
    bool ok = false;
    while (queue.AsyncNext(&tag, &ok, absl::ToChronoTime(absl::Now() + kTransferSlice)) ==
           grpc::CompletionQueue::TIMEOUT) {
      stopped.Update(options_.may_continue());
      if (!stopped.ok()) context.TryCancel();
    }
    GG_RETURN_IF_ERROR(stopped);
    call_time_ = RealClock().Now() - began;
    const auto moved = static_cast<double>(request.ByteSizeLong() + response.ByteSizeLong());
    // At most twice as much, since a link's burst allowance makes small chunks look fast.
    const double fits = moved * std::min(2.0, absl::FDivDuration(kChunkTime, call_time_));
    chunk_bytes_ = std::clamp(static_cast<uint64_t>(fits), kMinChunkBytes, kMaxChunkBytes);
    if (ended.ok()) return response;

    const absl::Status status(static_cast<absl::StatusCode>(ended.error_code()),
                              ended.error_message());
    if (absl::IsUnimplemented(status))
      return absl::FailedPreconditionError("the coordinator is too old to keep files: upgrade it");
    if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) &&
        !absl::IsCancelled(status))
      return status;
    if (RealClock().Now() >= deadline) {
      return absl::UnavailableError(
          absl::StrCat("the coordinator at ", options_.coordinator, " has not answered for ",
                       absl::FormatDuration(options_.timeout), ": ", status.message()));
    }
    stub_ = nullptr;  // the connection may have died without a word
    GG_RETURN_IF_ERROR(Pause(absl::Seconds(1)));
  }
}

absl::StatusOr<std::vector<Artifact>> FileClient::List(const std::string& job_id) {
  v1::ListArtifactsRequest request;
  request.set_job_id(job_id);
  GG_ASSIGN_OR_RETURN(const auto response, Call(&Stub::AsyncListArtifacts, std::move(request)));
  for (const Artifact& artifact : response.artifacts()) GG_RETURN_IF_ERROR(CheckArtifact(artifact));
  return std::vector<Artifact>(response.artifacts().begin(), response.artifacts().end());
}

absl::StatusOr<uint64_t> FileClient::Room() {
  v1::ListArtifactsRequest request;
  request.set_job_id(options_.access.job_id());
  request.set_wants_room(true);
  GG_ASSIGN_OR_RETURN(const auto response, Call(&Stub::AsyncListArtifacts, std::move(request)));
  return response.has_room_bytes() ? response.room_bytes() : UINT64_MAX;
}

absl::StatusOr<bool> FileClient::HasForgotten(const std::string& job_id) {
  v1::ListArtifactsRequest request;
  request.set_job_id(job_id);
  request.mutable_access()->set_job_id(job_id);
  absl::Status status = Call(&Stub::AsyncListArtifacts, std::move(request)).status();
  if (absl::IsUnavailable(status) || absl::IsCancelled(status)) return status;
  return absl::IsNotFound(status);
}

absl::Status FileClient::Upload(Artifact artifact, const ArtifactReader& files) {
  GG_RETURN_IF_ERROR(files.Describe(artifact, options_.may_continue));
  if (artifact.job_id().empty()) artifact.set_name(artifact.files(0).sha256());
  for (v1::PutChunkRequest request;;) {
    *request.mutable_artifact() = artifact;
    GG_ASSIGN_OR_RETURN(const auto response,
                        Call(&Stub::AsyncPutChunk, std::exchange(request, {})));
    if (response.complete()) return absl::OkStatus();
    options_.progress(response.offset(), BytesOf(artifact));
    if (options_.yields())
      GG_RETURN_IF_ERROR(Pause(kYieldFactor * std::min(call_time_, 2 * kChunkTime)));
    request.set_offset(response.offset());
    GG_ASSIGN_OR_RETURN(*request.mutable_data(), files.Read(response.offset(), chunk_bytes_));
  }
}

absl::Status FileClient::Receive(const Artifact& artifact, const std::string& staging) {
  ArtifactWriter writer(artifact, staging);
  GG_RETURN_IF_ERROR(writer.Write(0, ""));
  while (!writer.complete()) {
    options_.progress(writer.offset(), BytesOf(artifact));
    v1::GetChunkRequest request;
    *request.mutable_artifact() = artifact;
    request.set_offset(writer.offset());
    request.set_max_bytes(chunk_bytes_);
    GG_ASSIGN_OR_RETURN(const auto response, Call(&Stub::AsyncGetChunk, request));
    GG_RETURN_IF_ERROR(writer.Write(writer.offset(), response.data()));
    if (writer.offset() == request.offset() && !writer.complete())
      return absl::DataLossError(artifact.name() + " is incomplete at the coordinator");
  }
  return absl::OkStatus();
}

absl::Status FileClient::Download(const Artifact& artifact, const std::string& directory,
                                  const std::string& first_name) {
  const std::string staging =
      absl::StrCat(directory, "/.download-", DigestOf(artifact).substr(0, 16));
  GG_RETURN_IF_ERROR(platform::MakeFolder(directory));
  GG_ASSIGN_OR_RETURN(const auto lock, FileLock::Take(staging, absl::Seconds(1)));
  absl::Status status = Receive(artifact, staging);
  if (absl::IsUnavailable(status) || absl::IsCancelled(status)) return status;  // may resume
  for (int i = 0; status.ok() && i < artifact.files_size(); ++i) {
    const std::string& name = artifact.files(i).name();
    const std::string path =
        absl::StrCat(directory, "/", i > 0 || first_name.empty() ? name : first_name);
    if (std::rename(absl::StrCat(staging, "/", name).c_str(), path.c_str()) != 0)
      status = FileError("write", path);
  }
  std::error_code ignored;
  std::filesystem::remove_all(staging, ignored);
  return status;
}

}  // namespace gg
