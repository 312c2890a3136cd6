// SPDX-License-Identifier: Apache-2.0
//
// A ParamArena in memory that the script maps too: weights, gradients, buffers and second moments,
// one behind the other in a memfd. It is sealed against resizing, so the script cannot make the worker fault.
// Thread-safety: as ParamArena.
#ifndef GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SHARED_ARENA_H_
#define GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SHARED_ARENA_H_

#include <memory>

#include <nlohmann/json.hpp>
#include "absl/status/statusor.h"
#include "core/descriptor.h"
#include "worker/arena/param_arena.h"
#include "worker/script/protocol/declaration.h"

namespace gg {

struct SharedMemory {
  Descriptor descriptor;
  std::shared_ptr<float> mapping;
};

// Zeros, which take no memory until they are used. kResourceExhausted: the system refuses it.
absl::StatusOr<SharedMemory> MakeSharedMemory(size_t bytes);

struct SharedArena {
  std::unique_ptr<ParamArena> arena;  // of one block, so that a step has one update
  // Laid out as the weights. Under gossip of weights, the first moments lie in the gradients' place.
  Flat second_moments;
  Descriptor memory;
  nlohmann::json layout;  // the keys of `opened` that describe the memory
};

// kResourceExhausted: the system refuses the memory.
absl::StatusOr<SharedArena> MakeSharedArena(const ScriptDeclaration& declared);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_SCRIPT_REPLICA_SHARED_ARENA_H_
