// SPDX-License-Identifier: Apache-2.0
//
// Why and when a worker has given up a job. The worker says both, and the coordinator's tables
// decide by them (coordinator/state/lifecycle/failure.h). The numbers are those of
// gossipgrad.v1.Failed.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_FAILURE_H_
#define GOSSIPGRAD_CORE_FAILURE_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace gg {

enum class FailureCause : uint8_t {
  kOther = 1,
  kJob = 2,          // The job or its data is wrong, and would be so on any worker.
  kMissingFile = 3,  // Another machine may have it.
  kDenied = 4,       // This machine lacks a right.
  kNoRoom = 5,       // It lacks memory or disk space.
  kWorker = 6,       // Its device or process is broken.
  kPeer = 7,         // Another member is silent or gone.
  kProgram = 8,      // The user's program has failed or hangs, and might not on another try.
  kProgramPeer = 9,  // It has failed because another of its ranks has ended.
  kSave = 10,        // The checkpoint has bad blocks, or a DDP program has failed on its files.
};

enum class FailurePhase : uint8_t {
  kPreparing = 1,  // Download, set-up and restore.
  kStarting = 2,  // A DDP program runs, and has not shown by its steps that it has loaded its save.
  kTraining = 3,  // This lasts until the output is delivered.
};

// Returns what a status code says about the cause.
FailureCause CauseOfCode(absl::StatusCode code);

// Refines the cause of a DDP program's end by its last error. gloo and NCCL have no type for
// another rank's end, only words.
FailureCause CauseOfProgramEnd(FailureCause cause, absl::string_view error);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_FAILURE_H_
