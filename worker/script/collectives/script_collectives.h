// SPDX-License-Identifier: Apache-2.0
//
// Runs a script up to its next step or update, and serves what it does together with the others:
// means, gathered values, and the state that all take from rank 0.
// Errors: as in session.h, unless said otherwise. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_SCRIPT_COLLECTIVES_H_
#define GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_SCRIPT_COLLECTIVES_H_

#include <cstdint>

#include "worker/script/collectives/script_view.h"

namespace gg {

class ScriptCollectives {
 public:
  // `shared` must outlive this.
  explicit ScriptCollectives(ScriptView& shared) : shared_(shared) {}

  // Until the script is parked in next, update or finish, or in a call that the next view is to
  // repeat, as ScriptView::interrupted then says.
  absl::Status Await();
  // Likewise, where no update is due.
  absl::Status AwaitNext();
  // Before each step: rank 0 posts what its script has changed, and the others take it. They wait
  // for it if all are at the `same_step`.
  absl::Status Feed(uint64_t step, bool same_step);
  // After a meeting of all: the others get the state `what` of rank 0. Also the errors of meetings.
  absl::Status Broadcast(const char* what);
  void ReportWarnings();
  // Answers `done`, and serves the script until it has exited with status 0.
  absl::Status Release();

 private:
  // Answers the `mix` request in which the script is parked.
  // Until the script speaks, sends what comes from one partner on to the next.
  absl::Status PassOnWhileComputing();
  absl::Status ServeMix();
  // Rank 1 tells rank 0 which tracked objects the others update themselves. Nobody waits for it.
  absl::Status ReportUpdated();
  absl::StatusOr<ScriptFrame> Meet();
  absl::StatusOr<ScriptFrame> MeetAfterTraining();  // for a `gather`
  // Returns the answer to a call whose meeting has failed, unless it sets ScriptView::interrupted.
  ScriptFrame OnFailure(const absl::Status& why);

  ScriptView& shared_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_SCRIPT_COLLECTIVES_H_
