// SPDX-License-Identifier: Apache-2.0
//
// Keeps the checkpoints of an unchanged DDP program at the coordinator. The members copy their files
// only when those of all machines are complete at one moment, so a checkpoint never mixes two saves.
// Thread-safety: for the job thread. It uploads on a thread of its own, and uses Channel::kTrade from
// pass 1 on.
#ifndef GOSSIPGRAD_WORKER_DDP_CHECKPOINT_KEEPER_H_
#define GOSSIPGRAD_WORKER_DDP_CHECKPOINT_KEEPER_H_

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <thread>

#include "worker/ddp/program_files.h"
#include "worker/ddp/save_watch.h"
#include "worker/job/job_membership.h"

namespace gg {

class CheckpointKeeper {
 public:
  // `warn` makes an event of the job, from any thread. The job has entered its view, and outlives this.
  CheckpointKeeper(const DdpRequest& job, ProgramFiles::Options files,
                   std::function<void(const absl::Status&)> warn);
  // Abandons an upload.
  ~CheckpointKeeper();

  // Gives all machines the same checkpoint. Every member must call it, before any program starts.
  absl::Status Restore();
  // Call it just before the program starts.
  absl::Status Start();
  void CountStep() { ++steps_; }

 private:
  absl::Status MayContinue() const;
  absl::Status Pause(absl::Duration time) const;
  // Returns the word of each member.
  absl::StatusOr<std::vector<std::string>> Tell(std::string own);
  void Run();
  absl::Status LookOnce();
  absl::Status Store(const FileTree& tree);
  void Report(const CheckpointId& id, uint64_t bytes) const;
  void WarnOnce(const absl::Status& why);

  const DdpRequest& job_;
  const JobView& here_ = job_.membership.here();
  const std::function<void(const absl::Status&)> warn_;
  std::optional<ProgramFiles> files_;
  std::atomic<uint64_t> steps_ = 0;
  std::atomic<bool> is_ending_ = false;
  // These belong to the thread once it runs.
  SaveWatch watch_;
  FileTree restored_;
  std::optional<FileTree> stored_;  // Without logs. None: the last upload has failed.
  uint64_t number_ = 0;             // Of the last checkpoint.
  uint64_t pass_ = 0;
  bool has_warned_ = false;  // Since the last upload.
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_CHECKPOINT_KEEPER_H_
