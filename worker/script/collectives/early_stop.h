// SPDX-License-Identifier: Apache-2.0
//
// How the members of a view end together when scripts call finish before the last step.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_EARLY_STOP_H_
#define GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_EARLY_STOP_H_

#include <cstdint>
#include <optional>

#include "worker/script/collectives/script_view.h"

namespace gg {

class EarlyStop {
 public:
  // `shared` must outlive this.
  explicit EarlyStop(ScriptView& shared) : shared_(shared) {}

  // Follows the others if one has stopped at or before `position`, which this worker has reached.
  void Reach(uint64_t position);
  // Follows the others, wherever they have stopped. False if none has.
  bool Follow();
  bool stops() const { return shared_.script.finishing() && !at_end_; }
  // As Stepper::EndTraining. kFailedPrecondition: the scripts have decided differently.
  absl::Status EndTraining();

 private:
  std::optional<uint64_t> Announced() const;

  ScriptView& shared_;
  bool at_end_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_EARLY_STOP_H_
