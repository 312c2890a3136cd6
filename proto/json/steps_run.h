// SPDX-License-Identifier: Apache-2.0
//
// The step axis of a job's curves. Workers number their steps as if a step had always had its
// present samples, so HistoryPoint.step jumps when the global batch changes. Epochs do not jump.
// Thread-safety: pure function.
#ifndef GOSSIPGRAD_PROTO_JSON_STEPS_RUN_H_
#define GOSSIPGRAD_PROTO_JSON_STEPS_RUN_H_

#include <cstdint>
#include <vector>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Returns, for each point, how many steps have led to its model. That equals the point's step until
// the global batch changes. Steps that a restart has discarded do not count, except in a DDP
// program that does not tell where it resumes, whose `progress` has no lost_steps.
// A history does not say when in an interval the batch changed. Such an interval counts as run with
// the larger batch, which needs fewer steps.
std::vector<uint64_t> StepsRun(const gossipgrad::v1::JobHistory& history,
                               const gossipgrad::v1::JobProgress& progress);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_JSON_STEPS_RUN_H_
