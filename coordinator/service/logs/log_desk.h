// SPDX-License-Identifier: Apache-2.0
//
// JobService.ReadLogs: asks workers over their control streams for the lines that they keep, and hands on what they answer, for many
// callers at once. The cluster's state is read and not touched.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_LOGS_LOG_DESK_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_LOGS_LOG_DESK_H_

#include <grpcpp/grpcpp.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "coordinator/service/loop.h"
#include "core/sync.h"
#include "gossipgrad/v1/job_service.pb.h"

namespace gg {

class LogCall;

class LogDesk {
 public:
  static constexpr size_t kMostCalls = 32;
  static constexpr size_t kMostOfOneCaller = 8;  // of those who have a certificate

  // `loop` outlives the desk, and the desk all calls of the server.
  explicit LogDesk(CoordinatorLoop* loop) : loop_(loop) {}

  // One call of a client. `caller`: name in the certificate, "" = not known. kResourceExhausted: there are too many such calls.
  grpc::ServerWriteReactor<gossipgrad::v1::ReadLogsResponse>* Open(
      const gossipgrad::v1::ReadLogsRequest& request, const std::string& caller);
  // What a worker says. What nobody waits for any more is dropped.
  void Take(const std::string& worker_id, const gossipgrad::v1::LogLines& lines);

 private:
  friend class LogCall;
  void Closed(uint64_t number);  // gRPC is done with the call
  absl::Status MayOpen(const std::string& caller) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  struct Entry {
    std::shared_ptr<LogCall> call;
    std::string caller;
  };
  CoordinatorLoop* const loop_;
  mutable Mutex mu_;
  uint64_t last_number_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<uint64_t, Entry> calls_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_LOGS_LOG_DESK_H_
