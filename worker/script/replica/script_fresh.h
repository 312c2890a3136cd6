// SPDX-License-Identifier: Apache-2.0
//
// A script that writes and mixes the messages of fresh gossip on its own device
// (worker/script/protocol/README.md#fresh-partners). Calls need the script to be parked.
// Errors: as in session.h. Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_FRESH_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_FRESH_H_

#include <cstdint>
#include <memory>

#include "worker/exchange/fresh/replica.h"
#include "worker/script/protocol/declaration.h"
#include "worker/script/protocol/session.h"

namespace gg {

// The arguments must outlive the use of the result. `seed` is for the rounding of 16-bit weights.
std::shared_ptr<fresh::Replica> MakeScriptFresh(Device& host, ScriptSession& script,
                                                const ScriptDeclaration& declared, uint64_t seed);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SCRIPT_FRESH_H_
