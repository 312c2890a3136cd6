// SPDX-License-Identifier: Apache-2.0
//
// Which members write their replica when `checkpoint.replicas` limits their number.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_CHECKPOINT_WRITERS_H_
#define GOSSIPGRAD_WORKER_CHECKPOINT_WRITERS_H_

#include <vector>

#include "core/ids.h"

namespace gg {

// `count` ranks, ascending; all if the view has no more. The first member of every host comes
// before the second of any, so that few replicas share a disk. Rank 0 is always among them.
std::vector<Rank> CheckpointWriters(const View& view, int count);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CHECKPOINT_WRITERS_H_
