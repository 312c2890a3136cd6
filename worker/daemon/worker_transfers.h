// SPDX-License-Identifier: Apache-2.0
//
// A worker's file transfers, on threads and connections of their own. An upload outlasts a job that
// is paused or restarted.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DAEMON_WORKER_TRANSFERS_H_
#define GOSSIPGRAD_WORKER_DAEMON_WORKER_TRANSFERS_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "core/incident.h"
#include "core/sync.h"
#include "files/client.h"
#include "files/upload_budget.h"
#include "telemetry/logging.h"
#include "worker/daemon/latest_tasks.h"
#include "worker/job/job_transfers.h"

namespace gg {

class WorkerTransfers final : public JobTransfers {
 public:
  struct Options {
    FileClientOptions client;
    std::string job_directories, job_files;  // as in JobParts
    std::vector<std::string> data_urls;
    Logger* log = nullptr;
    std::function<void(gossipgrad::v1::WorkerMessage)> send;
  };

  explicit WorkerTransfers(Options options) : options_(std::move(options)) {}

  absl::Status Begin(const gossipgrad::v1::Assign& assign, const JobSpec& spec,
                     const MayContinue& may_continue) override;
  void UploadCheckpoint(const std::string& name, uint32_t training,
                        const std::vector<std::string>& paths) override;
  void Finish(bool with_model, const MayContinue& may_continue) override;

  // The job has failed or was stopped here. A script may raise after its model is written.
  void OnInterrupted();
  // Returns at once, and answers later.
  void Find(const gossipgrad::v1::FindCheckpoint& order);
  // Uploads yield when they slow the steps.
  void Observe(const gossipgrad::v1::Progress& progress);
  void AwaitUploads(absl::Time deadline) { uploads_.AwaitIdle(deadline); }

 private:
  struct Assignment {
    gossipgrad::v1::FileAccess access;
    uint64_t view = 0;
    std::string model;     // its path; "" = none to upload
    bool rescues = false;  // a model there is the final one, even if the job fails
  };

  Assignment assignment();
  FileClientOptions ClientFor(const gossipgrad::v1::FileAccess& access, MayContinue may_continue);
  absl::Status Upload(const Assignment& job, const std::string& name, uint32_t training,
                      const absl::StatusOr<ArtifactReader>& files, MayContinue may_continue);
  absl::Status UploadModel(const Assignment& job, MayContinue may_continue);
  bool HasModel(const Assignment& job) const;
  void Warn(const Assignment& job, const absl::Status& why) const;

  const Options options_;

  std::atomic<bool> has_warned_ = false;  // since the last checkpoint that was uploaded
  Mutex mu_;
  Assignment assignment_ ABSL_GUARDED_BY(mu_);
  UploadBudget budget_ ABSL_GUARDED_BY(mu_);
  LatestTasks uploads_, downloads_;  // last, since their threads use the rest
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_WORKER_TRANSFERS_H_
