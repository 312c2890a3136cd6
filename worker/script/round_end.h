// SPDX-License-Identifier: Apache-2.0
//
// The end of a round (worker/script/README.md#script-jobs). All members meet and take their mean, and their
// scripts run the code behind the round. The round stays open until all have done that. So if the
// members change meanwhile, the next view finds it without samples, meets again, and answers the
// requests in which the scripts are still parked.
//
// Errors: those of the session, and of meetings for a change of members.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_ROUND_END_H_
#define GOSSIPGRAD_WORKER_SCRIPT_ROUND_END_H_

#include <cstdint>
#include <optional>

#include "worker/script/collectives/early_stop.h"
#include "worker/script/collectives/script_collectives.h"
#include "worker/script/samples/shard_reader.h"

namespace gg {

class RoundEnd {
 public:
  // All must outlive this.
  RoundEnd(ScriptView& shared, ShardReader& reader, ScriptCollectives& collectives, EarlyStop& stop)
      : shared_(shared), reader_(reader), collectives_(collectives), stop_(stop) {}

  // Ends the reader's epoch, unless it has done so.
  absl::Status Run();
  // Before each step. A script that was cut off may still be at the end of a round that the others
  // have left, and is led through the rest of it alone.
  absl::Status LeaveMissedEnd();

 private:
  absl::Status Average();
  absl::Status ServeScripts();

  ScriptView& shared_;
  ShardReader& reader_;
  ScriptCollectives& collectives_;
  EarlyStop& stop_;
  std::optional<uint64_t> ended_;
  bool united_ = false;  // by the exchange, in place of an exact mean
  absl::Time began_ = shared_.view.clock->Now();
  absl::Duration averaging_;  // since then
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_ROUND_END_H_
