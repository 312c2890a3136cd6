// SPDX-License-Identifier: Apache-2.0
//
// Moves artifacts to and from the coordinator, on a connection of its own. A transfer continues
// where a broken connection or a restart of either end has left it.
// Thread-safety: one transfer at a time.
// Errors: the coordinator's, those of artifact.h, and kUnavailable after the timeout.
#ifndef GOSSIPGRAD_FILES_CLIENT_H_
#define GOSSIPGRAD_FILES_CLIENT_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "files/artifact.h"
#include "gossipgrad/v1/file_service.grpc.pb.h"
#include "security/grpc/tls.h"

namespace gg {

struct FileClientOptions {
  std::string coordinator;         // HOST:PORT
  std::shared_ptr<const Tls> tls;  // null: not secured
  gossipgrad::v1::FileAccess access = {};
  absl::Duration timeout = absl::Minutes(5);  // without an answer
  // Asked ten times a second. Its error ends the transfer.
  std::function<absl::Status()> may_continue = [] { return absl::OkStatus(); };
  // While it is true, an upload leaves the link to others most of the time.
  std::function<bool()> yields = [] { return false; };
  std::function<void(uint64_t done, uint64_t bytes)> progress = [](uint64_t, uint64_t) {};
};

class FileClient {
 public:
  explicit FileClient(FileClientOptions options);

  absl::StatusOr<std::vector<Artifact>> List(const std::string& job_id);
  // Returns the bytes that the job of the options could upload. An old coordinator names no limit.
  absl::StatusOr<uint64_t> Room();
  // Returns whether the coordinator has answered that it does not know the job. It needs no token.
  absl::StatusOr<bool> HasForgotten(const std::string& job_id);
  // Fills in the files of `artifact`, and an archive's name.
  absl::Status Upload(Artifact artifact, const ArtifactReader& files);
  // The files appear in `directory` in their order, once all are verified. `first_name` renames the
  // first, unless it is empty.
  absl::Status Download(const Artifact& artifact, const std::string& directory,
                        const std::string& first_name = "");

 private:
  using Stub = gossipgrad::v1::FileService::Stub;
  template <typename Request, typename Response>
  using Method = std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> (Stub::*)(
      grpc::ClientContext*, const Request&, grpc::CompletionQueue*);

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(Method<Request, Response> method, Request request);
  absl::Status Receive(const Artifact& artifact, const std::string& staging);
  absl::Status Pause(absl::Duration time) const;

  const FileClientOptions options_;
  std::unique_ptr<Stub> stub_;  // null: not connected
  uint64_t chunk_bytes_;
  absl::Duration call_time_;  // of the last call
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_CLIENT_H_
