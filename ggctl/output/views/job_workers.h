// SPDX-License-Identifier: Apache-2.0
//
// Of the workers that a job lists: who is in it, and whom it went on without.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_WORKERS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_WORKERS_H_

#include <cstddef>
#include <string>
#include <vector>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

inline constexpr size_t kWorstWorkersShown = 20;  // of too many to show them all

// Including those that a brief job omits.
size_t CountMembers(const gossipgrad::v1::Job& job);

// Each once, in the order of `job`, which must outlive the result; not who has come back.
std::vector<const gossipgrad::v1::WorkerStatus*> LostWorkers(const gossipgrad::v1::Job& job);

// The `limit` worst (proto/json/worker_selection.h), the worst first.
std::vector<gossipgrad::v1::WorkerStatus> WorstWorkers(
    const std::vector<gossipgrad::v1::WorkerStatus>& workers, size_t limit);

// "10,000 workers (3 absent, 9,997 running); showing 20, unhealthy and slowest first".
std::string ShownWorkersText(const std::vector<gossipgrad::v1::WorkerStatus>& all, size_t shown);

// Leaves a complete, large job only its worst members and the last few that it lost, and returns
// ShownWorkersText. Returns "" for a small job, which keeps all.
std::string KeepWorstWorkers(gossipgrad::v1::Job* job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_JOB_WORKERS_H_
