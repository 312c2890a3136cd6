// SPDX-License-Identifier: Apache-2.0
//
// Completes the calls of job.gather(), job.agree() and job.averaged() that the end of a view has
// interrupted (worker/script/README.md#script-jobs). Such a script stays parked in its call. Before the next
// view trains or hands a model over, its members meet, and each is in one of these states:
//
//   in the call              it gets the result, together with the others that are in it
//   past the call            it passes on the result that it has got, so that all have the same
//   before the call          its script is led there: it gets the same step, or its epoch's end
//   has never had a step     it takes no part, as a joining worker
//
// A script that is led runs without the exchange, and the samples of that step stay unread.
//
// Errors: those of the session, and of meetings. A further view continues where this one failed.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_REPEATED_CALLS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_REPEATED_CALLS_H_

#include "worker/script/collectives/script_view.h"

namespace gg {

// Every member must call this once, when it enters a view that has had a rendezvous. On success, no
// member's script is parked in a call that repeats.
absl::Status CompleteInterruptedCalls(ScriptView& shared);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_COLLECTIVES_REPEATED_CALLS_H_
