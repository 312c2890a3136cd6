// SPDX-License-Identifier: Apache-2.0
//
// One ReadLogs call: whom it asks, and what they answer. Looks at the cluster a few times a second, for workers that come and go. A client
// that reads slower than the lines come misses some, and is told how many.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_LOGS_LOG_CALL_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_LOGS_LOG_CALL_H_

#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "coordinator/service/loop.h"
#include "coordinator/service/write_queue.h"
#include "core/sync.h"
#include "gossipgrad/v1/job_service.pb.h"

namespace gg {

class LogDesk;

// Lives until gRPC is done with it.
class LogCall final : public grpc::ServerWriteReactor<gossipgrad::v1::ReadLogsResponse>,
                      public std::enable_shared_from_this<LogCall> {
 public:
  // `number`: of the question, as the workers answer it.
  LogCall(LogDesk* desk, CoordinatorLoop* loop, uint64_t number,
          gossipgrad::v1::ReadLogsRequest request, std::string caller);

  // Asks whom it has not asked yet, now and from time to time.
  void Look();
  void Take(const std::string& worker_id, const gossipgrad::v1::LogLines& lines);
  void End(const absl::Status& status);

  void OnWriteDone(bool ok) override { out_.WriteDone(ok); }
  void OnCancel() override { End(absl::CancelledError("the client disconnected")); }
  void OnDone() override;

 private:
  // A worker whose lines are wanted.
  struct Source {
    WorkerInfo info;
    uint64_t session = 0;                // that it was asked over; 0 = it was not
    absl::Time heard;                    // or asked
    google::protobuf::Timestamp newest;  // of its lines so far
    uint64_t lost = 0;     // lines that were not handed on, and of which that is not told yet
    bool missing = false;  // it is not there, and that has been told
    bool stopping = false;
    bool ended = false;
  };
  struct Worklist {
    std::vector<CoordinatorLoop::Letter> letters;
    std::vector<gossipgrad::v1::ReadLogsResponse> problems;
    size_t busy = 0;  // sources that were asked and have not ended
  };

  void LookAt(const ClusterState& state);
  // Adds the wanted workers to the sources. `job` is null for the whole cluster.
  void FindSources(const ClusterState& state, const Job* job, Worklist* out)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void AddSource(const WorkerInfo& info) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // False: the call has enough under way, and the next sources must wait too.
  bool LookAtWorker(const ClusterState& state, Source& source, bool over, Worklist* out)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  gossipgrad::v1::CoordinatorMessage Question(const Source& source) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool AllEnded() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  size_t Busy() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  LogDesk* const desk_;
  CoordinatorLoop* const loop_;
  const uint64_t number_;
  const gossipgrad::v1::ReadLogsRequest request_;
  const std::string caller_;
  WriteQueue<gossipgrad::v1::ReadLogsResponse> out_;
  Mutex mu_;
  std::string job_id_ ABSL_GUARDED_BY(mu_);  // once it has been looked up; "" = any
  std::map<std::string, Source> sources_ ABSL_GUARDED_BY(mu_);
  std::vector<Source*> order_ ABSL_GUARDED_BY(mu_);  // of sources_, as they were found
  bool told_omitted_ ABSL_GUARDED_BY(mu_) = false;
  std::atomic<bool> look_queued_ = false;
  bool ended_ ABSL_GUARDED_BY(mu_) = false;
  std::unique_ptr<grpc::Alarm> alarm_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_LOGS_LOG_CALL_H_
