// SPDX-License-Identifier: Apache-2.0
//
// The part of a job that gives a checkpoint's tensors their meaning, and what follows when a job
// with another recipe resumes from it (docs/checkpoints.md#resume-with-a-changed-job).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_ENGINE_STATE_RECIPE_H_
#define GOSSIPGRAD_WORKER_ENGINE_STATE_RECIPE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "model/graph.h"
#include "worker/arena/param_arena.h"
#include "worker/engine/state/replica_copy.h"
#include "worker/train/snapshot.h"

namespace gg {

// Identifies what a graph computes from given parameters and buffers: its ops, their wiring and
// their constants. Dropout and the settings of batch norm do not count.
uint64_t GraphFingerprint(const model::Graph& graph);

// `file_checksum` is that of spec.model.file, if any. kInvalidArgument: as of RangesOfParameters.
absl::StatusOr<Recipe> RecipeOf(const JobSpec& spec, uint64_t file_checksum,
                                const model::Graph& graph, const ParamArena& arena);

// kInvalidArgument: another model wrote the checkpoint. Passes without `before`.
absl::Status CheckSameModel(const std::optional<Recipe>& before, const Recipe& now);

// Removes from `state` what the optimizer of `now`, which has `vectors` state vectors, must not
// use. `updates` counts the updates that the state has seen, and becomes 0 if all of it starts
// again. Returns a sentence for each thing that the user should know; none if nothing changed.
// `before` is empty for a checkpoint of release 0.1.0.
std::vector<std::string> AdaptOptimizerState(const std::optional<Recipe>& before, const Recipe& now,
                                             int vectors, OptimizerState& state, uint64_t& updates);

// Sentences about changes that keep all state but change what the weights see or are trained for.
std::vector<std::string> ChangedInputs(const std::optional<Recipe>& before, const Recipe& now);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_STATE_RECIPE_H_
