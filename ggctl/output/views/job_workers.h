// SPDX-License-Identifier: Apache-2.0
//
// Of the workers that a job lists: who is in it, and whom it went on without.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_WORKERS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_WORKERS_H_

#include <cstddef>
#include <vector>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

size_t CountMembers(const gossipgrad::v1::Job& job);

// Each once, in the order of `job`, which must outlive the result; not who has come back.
std::vector<const gossipgrad::v1::WorkerStatus*> LostWorkers(const gossipgrad::v1::Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_WORKERS_H_
