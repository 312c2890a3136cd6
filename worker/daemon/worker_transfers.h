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
#include <memory>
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
#include "worker/daemon/model_delivery.h"
#include "worker/daemon/script_file_keeper.h"
#include "worker/ddp/ddp_run.h"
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
    bool is_rented = false;  // The machine may leave with its disk.
  };

  explicit WorkerTransfers(Options options) : options_(std::move(options)) {}
  ~WorkerTransfers() override { TakeKeeper(); }

  absl::Status Begin(const gossipgrad::v1::Assign& assign, const JobSpec& spec,
                     const MayContinue& may_continue) override;
  void SetWriter(bool is_writer, uint64_t view, const MayContinue& may_continue) override;
  void UploadCheckpoint(const std::string& name, uint32_t training,
                        const std::vector<std::string>& paths) override;
  absl::Status Finish(bool with_model, const MayContinue& may_continue) override;

  // The job has failed or was stopped here. A script may raise after its model is written.
  void OnInterrupted();
  // Uploads, in the background, this machine's output of a DDP program that has not succeeded.
  void SalvageOutput(int members);
  // Calls `then` on another thread when the present uploads have ended. It replaces an earlier one.
  void AfterUploads(std::function<void()> then) { uploads_.Post("released", std::move(then)); }
  // Returns at once, and answers later.
  void Find(const gossipgrad::v1::FindCheckpoint& order);
  // Uploads yield when they slow the steps.
  void Observe(const gossipgrad::v1::Progress& progress);
  void AwaitUploads(absl::Time deadline) { uploads_.AwaitIdle(deadline); }
  // Waits until the files of a script that was interrupted here are ready for its successor.
  void AwaitScriptFiles(absl::Time deadline) { last_saves_.AwaitIdle(deadline); }
  // Tells the coordinator the model's size, in the background. That fails a job without room.
  void OnPrepared(const gossipgrad::v1::Prepared& prepared);
  // Call every few seconds, from one thread. It tries undelivered models again and frees the disk.
  void Maintain();
  // Whether a transfer runs, or a model has been waiting for room for under a day.
  bool IsBusy();

  // Notes on disk that what is written from now on belongs to the present start of a DDP program.
  void MarkProgramStart();
  // Gives each file of its output directory to the member that has written it in the latest start,
  // and then to the lowest rank. That member's Finish uploads it. Every member must call it.
  absl::Status DivideOutput(const OutputDivision& division);
  // Returns the output if it would be lost with this machine, or "".
  std::string OutputToDeliver();

  // These two are for the present job's own transfers.
  FileClientOptions ClientOfJob() { return ClientFor(assignment().access, absl::OkStatus); }
  void Warn(const absl::Status& why) { Warn(assignment(), why); }

 private:
  // An empty `output` means that there is none to upload.
  struct Assignment : Delivery {
    std::string ShardName(int of_rank) const;
    // Says which ranks other than 0 upload a shard.
    void SetShards(const std::vector<int>& ranks);
    bool has_shard() const { return artifact.name().starts_with(kShardPrefix); }

    uint64_t view = 0;
    int rank = 0;
    uint32_t restarts = 0;
    std::string final_weights;  // If this exists the training has ended, even if the job fails.
    bool must_deliver = false;  // Nobody could fetch the output from where it is.
    bool owns_output = false;   // It lies in the job's directory, where no other job writes.
    bool checks_room = false;
    bool is_ddp = false;
    std::string saves_root;  // The script's files below it travel; "" = none do.
    std::string resume_job;
    int64_t joined_nanos = 0;  // As in SavedFilesRule; 0 = not yet.
    std::vector<std::pair<int64_t, int64_t>> earlier_start_nanos;  // Likewise.
    std::string checkpoints;                                       // The directory of this run's.
    bool drops_checkpoints =
        false;  // Nobody has asked for them, and the final model replaces them.
    std::shared_ptr<std::atomic<bool>> is_trained = std::make_shared<std::atomic<bool>>(false);
  };

  Assignment assignment();
  // Prepares the job's directory, with its archive if it has one.
  absl::Status PrepareDirectory(const JobSpec& spec, const MayContinue& may_continue);
  // Returns null unless this worker is the writer, which it then is no longer.
  std::shared_ptr<ScriptFileKeeper> TakeKeeper();
  absl::Status FinishScriptFiles(const Assignment& job, const MayContinue& may_continue);
  FileClientOptions ClientFor(const gossipgrad::v1::FileAccess& access, MayContinue may_continue);
  // Gives `upload` a client, and logs its success.
  absl::Status Upload(const gossipgrad::v1::FileAccess& access, const std::string& name,
                      MayContinue may_continue,
                      absl::FunctionRef<absl::Status(FileClient&)> upload);
  absl::Status UploadModel(const Delivery& delivery, const MayContinue& may_continue);
  // Returns whether Maintain will try again.
  bool KeepForLater(const Delivery& delivery);
  void UploadModelLater(const Assignment& job);
  void RetryDeliveries();
  void Warn(const Assignment& job, const absl::Status& why) const;

  const Options options_;

  std::atomic<bool> has_warned_ = false;  // since the last checkpoint that was uploaded
  Mutex mu_;
  Assignment assignment_ ABSL_GUARDED_BY(mu_);
  std::shared_ptr<ScriptFileKeeper> keeper_ ABSL_GUARDED_BY(mu_);
  UploadBudget budget_ ABSL_GUARDED_BY(mu_);
  absl::Time undelivered_since_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  bool has_sent_ ABSL_GUARDED_BY(mu_) = false;    // a chunk, since the last Observe
  absl::Time next_retry_ = absl::InfinitePast();  // these two are Maintain's
  absl::Time next_collection_ = absl::InfinitePast();
  absl::Time next_delivery_ = absl::InfinitePast();  // that of RetryDeliveries
  LatestTasks last_saves_, uploads_, downloads_,
      collections_;  // last, since their threads use the rest
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_WORKER_TRANSFERS_H_
