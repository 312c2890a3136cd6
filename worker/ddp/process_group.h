// SPDX-License-Identifier: Apache-2.0
//
// Lets the members of a view agree on torch's process group, as torchrun's rendezvous does.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_DDP_PROCESS_GROUP_H_
#define GOSSIPGRAD_WORKER_DDP_PROCESS_GROUP_H_

#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "worker/job/job_view.h"
#include "worker/script/process/launcher.h"

namespace gg {

struct AgreedWorld {
  ScriptWorld world;
  int ranks = 0;                        // The processes of all members.
  std::vector<std::string> hosts = {};  // Where torch reaches each member, by rank.
};

// The others reach this worker at `host`, and it starts `processes`. Errors: those of AllGather, or
// kResourceExhausted without a free port.
absl::StatusOr<AgreedWorld> AgreeOnWorld(const JobView& here, const std::string& host,
                                         int processes, absl::Duration timeout,
                                         absl::FunctionRef<absl::Status()> may_continue);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_PROCESS_GROUP_H_
