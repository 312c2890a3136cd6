// SPDX-License-Identifier: Apache-2.0
//
// Stops a DDP program in the same steps for every cause: it lets a save that is under way finish, sends
// SIGTERM, and waits for the grace period (docs/stops.md). The worker serves the program meanwhile.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_DDP_PROGRAM_STOP_H_
#define GOSSIPGRAD_WORKER_DDP_PROGRAM_STOP_H_

#include <functional>

#include "worker/ddp/checkpoint_keeper.h"
#include "worker/ddp/ddp_run.h"

namespace gg {

// Returns whether a worker that is exiting needs the rest of its time for the upload. Thread-safe.
bool IsTimeToDeliver(const DdpHost& host);

class ProgramStop {
 public:
  // All of these outlive it. `keeper` may be null.
  ProgramStop(const DdpHost& host, ScriptProcess& process, const CheckpointKeeper* keeper)
      : host_(host), process_(process), keeper_(keeper) {}

  // Call it often once the program is to end. It returns false when the program's time is over.
  bool Continue(bool saves_on_notice);
  bool has_asked() const { return asked_ != absl::InfiniteFuture(); }
  // Returns how the program has ended. One that still runs is about to be killed.
  ProgramEnd End() const;

 private:
  const DdpHost& host_;
  ScriptProcess& process_;
  const CheckpointKeeper* const keeper_;
  absl::Time began_ = absl::InfiniteFuture();
  absl::Time asked_ = absl::InfiniteFuture();
  bool cut_into_save_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_PROGRAM_STOP_H_
