// SPDX-License-Identifier: Apache-2.0
//
// A script as the SignReplica of its worker (worker/script/protocol/README.md#signs): the anchor and
// the drift lie beside its weights, and only the slots are shared. Calls need the script to be parked.
// Errors: as in session.h. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_SIGNS_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_SIGNS_H_

#include <memory>

#include "worker/exchange/signs/replica.h"
#include "worker/script/protocol/session.h"

namespace gg {

// `script` must outlive the use of the result. kResourceExhausted: the system refuses the memory.
absl::StatusOr<std::unique_ptr<SignReplica>> MakeScriptSigns(ScriptSession& script,
                                                             SignLayout layout);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_SIGNS_H_
