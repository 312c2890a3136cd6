// SPDX-License-Identifier: Apache-2.0
//
// Makes vectors of the arena whole again: every member of a group gets the slices of all others.
// Thread-safety: as GroupLink::Swap.
#ifndef GOSSIPGRAD_WORKER_HYBRID_SLICE_GATHER_H_
#define GOSSIPGRAD_WORKER_HYBRID_SLICE_GATHER_H_

#include <cstddef>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "worker/hybrid/group_link.h"
#include "worker/hybrid/hybrid_layout.h"

namespace gg {

// The least that the link's buffers must hold.
size_t GatherFloatsOf(const HybridLayout& layout);

// All members call it. `vector` is laid out as the weights. Slices travel in pieces, each of which
// has `timeout`. Errors are the link's; the own slices are untouched then.
absl::Status GatherSlices(const HybridLayout& layout, GroupLink& link, Flat vector,
                          absl::Duration timeout, ExchangeStats& stats);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_HYBRID_SLICE_GATHER_H_
