// SPDX-License-Identifier: Apache-2.0
//
// What the tests' modelled workers tell the coordinator.
#ifndef GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_WORKER_MODEL_H_
#define GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_WORKER_MODEL_H_

#include <string>
#include <utility>

#include "coordinator/state/cluster_state.h"
#include "coordinator/state/input.h"
#include "core/failure.h"

namespace gg {

// The address of workers that share a machine, and so are not asked to probe each other.
inline constexpr char kOneMachine[] = "grpc:127.0.0.1:1;host=one";

// Returns the answer to command::FindCheckpoint of a worker whose disk all workers share.
inline input::WorkerFoundCheckpoint FoundNewest(const ClusterState& state, input::Speaker from,
                                                const std::string& job_id) {
  const Job* const job = FindJobById(state, job_id);
  const bool has_one = job != nullptr && !job->checkpoints.empty();
  return {std::move(from), job_id, has_one ? job->checkpoints.back().name : "", ""};
}

// Returns what a worker reports of an error in its training that has only a code.
inline input::WorkerFailed Failed(input::Speaker from, input::About about, absl::StatusCode code,
                                  std::string message) {
  return {std::move(from),    std::move(about),  code,
          std::move(message), CauseOfCode(code), FailurePhase::kTraining};
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_COORDINATOR_STATE_WORKER_MODEL_H_
