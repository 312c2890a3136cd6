// SPDX-License-Identifier: Apache-2.0
//
// What the simulator knows of a model: the sizes of its blocks and where in a step each is needed.
// Work is counted in multiply-adds, and the backward pass takes twice as long as the forward pass.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_MODEL_PROFILE_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_MODEL_PROFILE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/schedule/hybrid_groups.h"
#include "model/graph.h"

namespace gg::simulator {

inline constexpr double kForwardShare = 1.0 / 3;  // of a step's compute time

struct ProfileBlock {
  int64_t values = 0;                              // in the arena, with padding
  double work_before = 0;                          // share of the forward pass, 0 .. 1
  std::optional<DenseLayer> dense = std::nullopt;  // if hybrid may split it; rows of one sample
};

struct ModelProfile {
  std::string name;
  std::vector<ProfileBlock> blocks;  // in the order of the forward pass
  int64_t parameters = 0;
  int64_t buffers = 0;  // values
  double flops = 0;     // of training on one sample; 0: not known

  int64_t values() const;  // of all blocks
};

// kInvalidArgument: the graph is invalid or has no parameters.
absl::StatusOr<ModelProfile> ProfileOf(const model::Graph& graph);

// Layers of equal size and work. 1 <= layers <= parameters.
ModelProfile UniformProfile(int64_t parameters, int64_t layers);

// Joins adjacent blocks of up to `max_values`, as the workers do. The buckets are in the order of
// the backward pass.
std::vector<ProfileBlock> BucketsOf(const std::vector<ProfileBlock>& blocks, int64_t max_values);

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_MODEL_PROFILE_H_
