// SPDX-License-Identifier: Apache-2.0
#include "files/client.h"

#include <algorithm>
#include <set>

#include "files/block_transfer.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using Stub = FileChannel::Stub;

// So often, blocks that were sent may be found missing.
constexpr int kMaxUploadRounds = 4;

}  // namespace

v1::ListArtifactsRequest FileClient::ListRequest(const std::string& job_id) const {
  v1::ListArtifactsRequest request;
  *request.mutable_access() = options().access;
  request.set_job_id(job_id);
  return request;
}

absl::StatusOr<std::vector<Artifact>> FileClient::List(const std::string& job_id) {
  GG_ASSIGN_OR_RETURN(const auto response,
                      channel_.Call(&Stub::AsyncListArtifacts, ListRequest(job_id)));
  for (const Artifact& artifact : response.artifacts()) GG_RETURN_IF_ERROR(CheckArtifact(artifact));
  return std::vector<Artifact>(response.artifacts().begin(), response.artifacts().end());
}

absl::Status FileClient::AnnounceModel(uint64_t bytes) {
  v1::AnnounceModelRequest request;
  *request.mutable_access() = options().access;
  request.set_bytes(bytes);
  return channel_.Call(&Stub::AsyncAnnounceModel, request).status();
}

absl::Status FileClient::NotePull(const Artifact& model) {
  v1::NotePullRequest request;
  *request.mutable_model() = model;
  return channel_.Call(&Stub::AsyncNotePull, request).status();
}

absl::StatusOr<bool> FileClient::HasForgotten(const std::string& job_id) {
  v1::ListArtifactsRequest request = ListRequest(job_id);
  request.mutable_access()->set_job_id(job_id);
  request.mutable_access()->clear_token();
  absl::Status status = channel_.Call(&Stub::AsyncListArtifacts, request).status();
  if (absl::IsUnavailable(status) || absl::IsCancelled(status)) return status;
  return absl::IsNotFound(status);
}

absl::StatusOr<v1::PutChunkResponse> FileClient::SendList(const Artifact& artifact,
                                                          absl::string_view list) {
  v1::PutChunkRequest request;
  *request.mutable_access() = options().access;
  *request.mutable_artifact() = artifact;
  for (;;) {
    GG_ASSIGN_OR_RETURN(auto response, channel_.Call(&Stub::AsyncPutChunk, request));
    if (response.complete() || !response.missing().empty()) return response;
    request.set_offset(response.offset());
    request.set_data(
        std::string(absl::ClippedSubstr(list, response.offset(), channel_.chunk_bytes())));
  }
}

absl::Status FileClient::Upload(Artifact artifact, const ArtifactReader& files) {
  GG_ASSIGN_OR_RETURN(const LocalFiles hashed,
                      LocalFiles::Hash(files, {.may_continue = options().may_continue}));
  return Upload(std::move(artifact), hashed.list().entries(0).path(), hashed);
}

absl::Status FileClient::Upload(Artifact artifact, const std::string& name,
                                const LocalFiles& files) {
  const std::string list = files.list().SerializeAsString();
  if (list.size() > kMaxListBytes) {
    return absl::InvalidArgumentError(absl::StrCat("the list of its ", files.list().entries_size(),
                                                   " files exceeds ", InMiB(kMaxListBytes),
                                                   ": write fewer files"));
  }
  artifact.set_listed_bytes(BytesOf(files.list()));
  Artifact::File& list_file = *artifact.add_list();
  list_file.set_name(name);
  list_file.set_bytes(list.size());
  list_file.set_sha256(Sha256Of(list));
  GG_RETURN_IF_ERROR(CheckArtifact(artifact));

  for (int round = 0; round < kMaxUploadRounds; ++round) {
    const auto offered = SendList(artifact, list);
    if (!offered.ok() || offered->complete()) return offered.status();
    if (round > 1) GG_RETURN_IF_ERROR(channel_.Pause(absl::Seconds(round)));
    const std::set<std::string> missing(offered->missing().begin(), offered->missing().end());
    std::vector<BlockTransfer::Task> tasks;
    for (FileBlock& block : DistinctBlocksOf(files.list())) {
      if (missing.contains(block.hash)) tasks.push_back({&artifact, std::move(block)});
    }
    GG_RETURN_IF_ERROR(
        BlockTransfer(options(), artifact, ObjectUse::kWrite)
            .Move(std::move(tasks), std::bind_front(&LocalFiles::ReadBlock, &files)));
  }
  return absl::DataLossError(
      "the coordinator does not find the blocks that were sent: check that its bucket lists new "
      "objects at once");
}

absl::Status FileClient::ReceiveOwnFiles(const Artifact& artifact, const std::string& directory) {
  ArtifactWriter writer(artifact, directory);
  GG_RETURN_IF_ERROR(writer.Write(0, ""));
  v1::GetChunkRequest request;
  *request.mutable_access() = options().access;
  *request.mutable_artifact() = artifact;
  while (!writer.complete()) {
    if (!IsListed(artifact)) options().progress(writer.offset(), BytesOf(artifact));
    request.set_offset(writer.offset());
    request.set_max_bytes(channel_.chunk_bytes());
    GG_ASSIGN_OR_RETURN(const auto response, channel_.Call(&Stub::AsyncGetChunk, request));
    GG_RETURN_IF_ERROR(writer.Write(writer.offset(), response.data()));
    if (writer.offset() == request.offset() && !writer.complete())
      return absl::DataLossError(artifact.name() + " is incomplete at the coordinator");
  }
  return absl::OkStatus();
}

}  // namespace gg
