// SPDX-License-Identifier: Apache-2.0
//
// Tells the encoding what a message holds (worker/wire/widening.h).
// Thread-safety: reads only the arena's layout.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_BLOCK_KINDS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_BLOCK_KINDS_H_

#include <vector>

#include "worker/arena/param_arena.h"
#include "worker/wire/widening.h"

namespace gg {

// Of a message that is laid out as `parts`, ranges of `arena`, one behind the other. A block is
// kExact unless it lies within one parameter. `differences`: changes travel in place of weights.
BlockKinds KindsOf(ParamArena& arena, const std::vector<ConstFlat>& parts,
                   bool differences = false);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_MESSAGING_BLOCK_KINDS_H_
