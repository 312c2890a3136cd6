// SPDX-License-Identifier: Apache-2.0
//
// Moves blocks in one direction by their signed URLs, to or from a bucket or the coordinator's disk.
// It uses more connections as the rate grows, and holds one block in memory for each.
// Thread-safety: thread-compatible, but for NoteProgress.
// Errors: those of channel.h and storage/object_storage.h, but never kAborted.
#ifndef GOSSIPGRAD_FILES_BLOCK_TRANSFER_H_
#define GOSSIPGRAD_FILES_BLOCK_TRANSFER_H_

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "files/artifact.h"
#include "files/channel.h"
#include "files/file_list.h"
#include "files/storage/object_storage.h"
#include "platform/parallel.h"

namespace gg {

// A yielding upload pauses for so many times the time in which it has sent.
inline constexpr int kYieldFactor = 11;

class BlockTransfer {
 public:
  // A block, with the listed artifact that gives the right to it.
  struct Task {
    const Artifact* artifact = nullptr;
    FileBlock block;
  };

  // While the transfer advances, it says so to the coordinator, which then keeps `artifact`'s blocks
  // and lets a starting job wait.
  BlockTransfer(const FileClientOptions& options, const Artifact& artifact, ObjectUse use);
  ~BlockTransfer();

  // Counts work on this machine as progress.
  void NoteProgress() { has_advanced_ = true; }
  // `handle` runs on several threads. It supplies each block of an upload, and takes each verified
  // block of a download. After an error, the transfer cannot be used again.
  absl::Status Move(std::vector<Task> tasks, BlockHandler handle);
  // Returns the blocks that a download has skipped.
  LostBlocks lost_blocks();

 private:
  class Lane;

  gossipgrad::v1::LocateBlocksRequest RequestFor(const Artifact& artifact) const;
  void ReportUntilEnd(const Artifact& artifact);
  absl::Status Supervise(uint64_t total_bytes);
  absl::StatusOr<std::string> UrlOf(size_t task);

  const FileClientOptions options_;
  const ObjectUse use_;
  ParallelRun run_;
  const FileClientOptions lane_options_;  // They end with `run_`.
  BucketOutage outage_;
  std::vector<Task> tasks_;

  std::atomic<size_t> next_task_ = 0;
  std::atomic<size_t> allowed_lanes_ = 1;
  std::atomic<int> busy_lanes_ = 0;
  std::atomic<bool> yields_ = false;
  std::atomic<uint64_t> done_bytes_ = 0;
  std::atomic<uint64_t> recent_bytes_ = 0;
  absl::Time supervised_;  // When `recent_bytes_` was last cleared.
  double bytes_per_second_ = 0;

  Mutex urls_mu_;
  FileChannel locator_ ABSL_GUARDED_BY(urls_mu_);
  std::map<size_t, std::pair<std::string, absl::Time>> urls_
      ABSL_GUARDED_BY(urls_mu_);  // Unused ones by task, with their time.

  Mutex lost_mu_;
  LostBlocks lost_ ABSL_GUARDED_BY(lost_mu_);

  std::atomic<bool> has_advanced_ = false;
  std::atomic<bool> is_ending_ = false;
  Monitor ending_;
  std::thread reporter_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_BLOCK_TRANSFER_H_
