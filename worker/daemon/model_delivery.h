// SPDX-License-Identifier: Apache-2.0
//
// Uploads a machine's share of a job's output, and remembers on disk the outputs that the coordinator has not taken yet.
// Thread-safety: pure functions but for the files. Errors: those of files/client.h.
#ifndef GOSSIPGRAD_WORKER_DAEMON_MODEL_DELIVERY_H_
#define GOSSIPGRAD_WORKER_DAEMON_MODEL_DELIVERY_H_

#include <set>
#include <string>
#include <vector>

#include "files/client.h"
#include "files/tree.h"

namespace gg {

struct Delivery {
  gossipgrad::v1::FileAccess access;
  std::string output;  // A file or a directory.
  std::string job_directory;
  Artifact artifact = {};              // The model or a shard, without its job and its files.
  std::set<std::string> skipped = {};  // Other ranks upload these files of the directory.

  // The output is whatever a DDP program has written in the job's directory.
  bool has_written_files() const { return output == job_directory; }
};

// kNotFound: the job has not written it.
absl::Status CheckOutputIsWritten(const Delivery& delivery);

absl::Status UploadOutput(const Delivery& delivery, FileClient& client);

// Lists an output directory. Returns nothing if the output is none.
absl::StatusOr<FileTree> ListOutput(const Delivery& delivery);

// The record lies in the job's directory, and outlasts the worker.
absl::Status RememberDelivery(const Delivery& delivery, const std::string& coordinator);
void ForgetDelivery(const Delivery& delivery);
void ForgetDeliveriesIn(const std::string& job_directory);
std::vector<Delivery> PendingDeliveries(const std::string& job_directories,
                                        const std::string& coordinator);

// Returns whether `path`, which need not exist yet, is on a file system that only this machine has.
bool IsOnOwnDisk(const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_MODEL_DELIVERY_H_
