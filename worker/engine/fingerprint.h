// SPDX-License-Identifier: Apache-2.0
//
// Numbers that workers compare before they train together: another build's network
// or another schedule would otherwise be noticed hours later, or never. Thread-safety: pure
// functions.
#ifndef GOSSIPGRAD_WORKER_ENGINE_FINGERPRINT_H_
#define GOSSIPGRAD_WORKER_ENGINE_FINGERPRINT_H_

#include <cstdint>

#include "core/spec/job_spec.h"
#include "worker/arena/param_arena.h"

namespace gg {

// Names, shapes and places of all tensors, their weights, which the host can read, and the loss.
uint64_t ModelFingerprint(const ParamArena& arena, ConstFlat weights, const ModelSpec& model);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_FINGERPRINT_H_
