// SPDX-License-Identifier: Apache-2.0
//
// Hybrid parallelism: how many workers share a fully connected layer, and what a step then sends.
//
// p workers form p / n groups of n. Each member of a group computes O / n of a layer's O outputs
// for the batches of the whole group. With I inputs, W parameters and r rows in a worker's batch,
// a worker sends these values in a step:
//
//   inputs, to its group             (n - 1) r I, and as many for their gradient
//   outputs, to its group            (n - 1) r O / n, and as many for their gradient
//   its slice, between the groups    2 W (1 / n - 1 / p)
//
// n = 1 is data parallelism and n = p model parallelism. The sum is least near n = sqrt(O / r).
// Source: Das et al., "Distributed Deep Learning Using Synchronous Stochastic Gradient Descent",
// arXiv 1602.06709. The terms for the outputs, and n - 1 in the place of n, are ours.
//
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SCHEDULE_HYBRID_GROUPS_H_
#define GOSSIPGRAD_CORE_SCHEDULE_HYBRID_GROUPS_H_

#include <cstdint>
#include <vector>

namespace gg {

struct DenseLayer {
  int64_t inputs = 0, outputs = 0;  // features
  int64_t rows = 1;                 // of a worker's step: its batch, times the tokens of a sample
  bool bias = true;
  bool input_gradient = true;  // false where nothing before the layer is trained

  int64_t parameters() const { return (inputs + (bias ? 1 : 0)) * outputs; }
};

struct HybridModel {
  std::vector<DenseLayer> layers;  // that may be split
  int64_t parameters = 0;          // of the whole model, these layers included
};

// Bytes are those that a worker sends in a step, in fp32 and as the mean over the workers.
struct HybridGroups {
  int size = 1;                 // workers in a group: ranks g size .. (g + 1) size - 1
  std::vector<bool> split;      // by layer; false where that would send more than it saves
  double activation_bytes = 0;  // inside the group
  double slice_bytes = 0;       // gradients of split layers, between the groups
  double whole_bytes = 0;       // all other gradients, among all workers

  double bytes() const { return activation_bytes + slice_bytes + whole_bytes; }
};

// `group_size` divides `workers`. A layer with fewer outputs than that is not split.
HybridGroups HybridGroupsOf(const HybridModel& model, int workers, int group_size);

// The divisor of `workers` that sends the fewest bytes; of equal ones the smallest.
HybridGroups BestHybridGroups(const HybridModel& model, int workers);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SCHEDULE_HYBRID_GROUPS_H_
