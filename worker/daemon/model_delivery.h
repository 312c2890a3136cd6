// SPDX-License-Identifier: Apache-2.0
//
// Prepares a job's output for its upload, and remembers on disk the outputs that the coordinator has not taken yet.
// Thread-safety: pure functions but for the files. Errors: those of files/client.h.
#ifndef GOSSIPGRAD_WORKER_DAEMON_MODEL_DELIVERY_H_
#define GOSSIPGRAD_WORKER_DAEMON_MODEL_DELIVERY_H_

#include <string>
#include <vector>

#include "files/client.h"
#include "files/tree.h"

namespace gg {

struct Delivery {
  gossipgrad::v1::FileAccess access;
  std::string output;  // A file or a directory.
  std::string job_directory;
};

// kNotFound: the job has not written it.
absl::Status CheckOutputIsWritten(const Delivery& delivery);

// Opens the output's files, and says in `artifact` what they are. A directory is copied first.
absl::StatusOr<ArtifactReader> OpenOutput(const Delivery& delivery, Artifact& artifact,
                                          absl::FunctionRef<absl::Status()> may_continue);

// Lists an output directory. Returns nothing if the output is none.
absl::StatusOr<FileTree> ListOutput(const Delivery& delivery);
// Copies these files of an output directory into an archive, and opens it.
absl::StatusOr<ArtifactReader> PackOutput(const Delivery& delivery, const FileTree& tree,
                                          absl::FunctionRef<absl::Status()> may_continue);
// Returns 0 if it cannot be read.
uint64_t BytesOfOutput(const Delivery& delivery);

// The record lies in the job's directory, and outlasts the worker.
absl::Status RememberDelivery(const Delivery& delivery, const std::string& coordinator);
void ForgetDelivery(const Delivery& delivery);
std::vector<Delivery> PendingDeliveries(const std::string& job_directories,
                                        const std::string& coordinator);

// Returns whether `path`, which need not exist yet, is on a file system that only this machine has.
bool IsOnOwnDisk(const std::string& path);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_MODEL_DELIVERY_H_
