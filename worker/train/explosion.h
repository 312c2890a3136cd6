// SPDX-License-Identifier: Apache-2.0
//
// Finds weights that have exploded but are still finite (docs/algorithms/guards.md#exploded-weights).
// A tensor's peak is the magnitude of its greatest value, so very negative masks do not change it.
// A tensor has exploded if its peak is above kMaxPeak, and above kMaxPeakGrowth times its peak at
// the start. A script applies the same rule itself, in python/gossipgrad/_replica/replica.py.
// Errors: those of the device, unless a function says otherwise.
// Thread-safety: for the thread that owns the arena.
#ifndef GOSSIPGRAD_WORKER_TRAIN_EXPLOSION_H_
#define GOSSIPGRAD_WORKER_TRAIN_EXPLOSION_H_

#include "absl/status/status.h"
#include "kernels/device.h"
#include "worker/arena/param_arena.h"

namespace gg {

inline constexpr float kMaxPeak = 1 << 30;
inline constexpr float kMaxPeakGrowth = 1000;

// Whether all values are finite and within kMaxPeak of zero, so that no tensor among them can have
// exploded. The host must be able to read them.
bool AllWithinMaxPeak(ConstFlat values);

// Records the present weights as the start. Only the first call for an arena has an effect.
absl::Status NoteStartPeaks(Device& device, Stream& stream, ParamArena& arena);

// Returns a DivergedError that names a tensor which has exploded. It finds nothing in an arena
// without a recorded start, and leaves values that are not finite to other checks.
absl::Status CheckNotExploded(Device& device, Stream& stream, ParamArena& arena);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_EXPLOSION_H_
