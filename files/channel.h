// SPDX-License-Identifier: Apache-2.0
//
// One connection to the coordinator's FileService. It repeats a call until it gets an answer.
// Thread-safety: one call at a time.
// Errors: the coordinator's, and kUnavailable after the timeout.
#ifndef GOSSIPGRAD_FILES_CHANNEL_H_
#define GOSSIPGRAD_FILES_CHANNEL_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "core/sync.h"
#include "gossipgrad/v1/file_service.grpc.pb.h"
#include "security/grpc/tls.h"

namespace gg {

inline constexpr uint64_t kMinChunkBytes = 32 << 10;

// Only `warn` is called from other threads than that of the transfer's caller.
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
  // Says that the bucket has failed for some seconds, and that the transfer keeps trying.
  std::function<void(const absl::Status&)> warn = [](const absl::Status&) {};
};

// Measures for how long a bucket has only failed. It is thread-safe.
class BucketOutage {
 public:
  // An upload gives up after five minutes, since a restart waits for it and a newer save may follow.
  explicit BucketOutage(absl::Duration limit = absl::Minutes(5)) : limit_(limit) {}

  // Returns OK while it is worth another try. It warns once of each cause.
  absl::Status OnFailure(const absl::Status& why, const FileClientOptions& options);
  void OnSuccess();

 private:
  const absl::Duration limit_;  // The options' timeout may be shorter.
  Mutex mu_;
  absl::Time since_ ABSL_GUARDED_BY(mu_) = absl::InfiniteFuture();
  std::set<std::string> warnings_ ABSL_GUARDED_BY(mu_);
};

class FileChannel {
 public:
  using Stub = gossipgrad::v1::FileService::Stub;
  template <typename Request, typename Response>
  using Method = std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> (Stub::*)(
      grpc::ClientContext*, const Request&, grpc::CompletionQueue*);

  // It connects at the first call.
  explicit FileChannel(FileClientOptions options) : options_(std::move(options)) {}

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(Method<Request, Response> method, const Request& request) {
    Response response;
    GG_RETURN_IF_ERROR(Repeat(
        [&](grpc::ClientContext& context, grpc::CompletionQueue& queue, grpc::Status& ended) {
          // The reader's memory belongs to the context.
          ((*stub_).*method)(&context, request, &queue)->Finish(&response, &ended, this);
        }));
    FitChunk(request.ByteSizeLong() + response.ByteSizeLong());
    return response;
  }

  const FileClientOptions& options() const { return options_; }
  // Returns the size of a chunk that would take about half a second.
  uint64_t chunk_bytes() const { return chunk_bytes_; }
  // Ends early with an error of may_continue.
  absl::Status Pause(absl::Duration time) const;

 private:
  using StartCall =
      absl::FunctionRef<void(grpc::ClientContext&, grpc::CompletionQueue&, grpc::Status&)>;

  absl::Status Repeat(StartCall start);
  // Returns only an error of may_continue.
  absl::Status Attempt(StartCall start, grpc::Status& ended);
  void FitChunk(uint64_t moved_bytes);

  const FileClientOptions options_;
  std::unique_ptr<Stub> stub_;  // null: not connected
  uint64_t chunk_bytes_ = kMinChunkBytes;
  absl::Duration call_time_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_CHANNEL_H_
