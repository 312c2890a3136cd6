// SPDX-License-Identifier: Apache-2.0
//
// One job with spec.script.ddp on this worker: it starts the program in a process group that spans
// the members, and serves it until it ends.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_DDP_DDP_RUN_H_
#define GOSSIPGRAD_WORKER_DDP_DDP_RUN_H_

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "worker/ddp/program_files.h"
#include "worker/job/job_membership.h"
#include "worker/script/process/process.h"

namespace gg {

// Gives each member the text of all, by rank.
using GatherTexts = std::function<absl::StatusOr<std::vector<std::string>>(std::string)>;

struct OutputDivision {
  GatherTexts gather;
  std::set<std::filesystem::path> inherited = {};  // These are copies of restored files.
};

// Takes each line of the program's standard error, on another thread.
using ErrorLineSink = std::function<void(const std::string&)>;

struct DdpHost {
  std::string host;  // at which the other members reach this one
  int processes = 1;
  std::function<absl::StatusOr<std::unique_ptr<ScriptProcess>>(ScriptWorld, const ErrorLineSink&)>
      start;
  std::optional<ProgramFiles::Options> checkpoints = std::nullopt;  // if the workers watch them
  std::optional<WrittenFiles> written = std::nullopt;  // if they serve as its saves or its output
  absl::Duration grace = absl::ZeroDuration();         // as in ScriptLaunch
  std::function<WorkerSignal()> worker_signal = [] { return WorkerSignal(); };  // likewise
  // If set, each member calls it after a failure, with their number, to upload the output that its
  // program has written.
  std::function<void(int members)> salvage_output = nullptr;
  // If set, every member calls it after its program has ended well, to agree on who uploads which
  // file.
  std::function<absl::Status(const OutputDivision&)> divide_output = nullptr;
  // If set, it is called after the restore, and before any member's program starts.
  std::function<void()> on_start = nullptr;
  bool names_interface = false;  // The user has chosen the network for torch's collectives.
  bool has_own_group = false;    // The program runs already, and its ranks have met.
  bool has_tls = false;          // The plain transport encrypts what it sends to other machines.
  bool trusts_network = false;   // With has_tls, torch may still use public addresses.
  // If set, it takes the name of the site that the program has measured.
  std::function<void(const std::string&)> on_site = nullptr;
};

// OK: the program has ended well, and the coordinator was told.
absl::Status RunDdpJob(const DdpRequest& request, const DdpHost& host);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_DDP_RUN_H_
