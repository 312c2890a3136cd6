// SPDX-License-Identifier: Apache-2.0
//
// Which linear layers the workers of a view split, and who holds which slice of them. A slice is a
// run of a layer's outputs: those rows of its weight and those elements of its bias. Groups are
// consecutive ranks, and the member at the same place of each group holds the same slice.
// Thread-safety: values.
#ifndef GOSSIPGRAD_WORKER_HYBRID_HYBRID_LAYOUT_H_
#define GOSSIPGRAD_WORKER_HYBRID_HYBRID_LAYOUT_H_

#include <cstdint>
#include <string>
#include <vector>

#include "worker/collective/plan.h"
#include "worker/nn/network.h"

namespace gg {

struct HybridLayout {
  int group_size = 1;
  std::vector<LinearLayer> split;  // empty: the view is data parallel
  std::string note;                // for the user: the choice and the bytes that it predicts
};

// `wanted`: spec.exchange.group_size. One that does not divide `workers` is replaced by the largest
// below it that does.
HybridLayout ChooseHybridLayout(Network& network, int workers, int64_t wanted);

// The outputs that the member at `place` of a group computes.
Range OutputsOf(const LinearLayer& layer, int group_size, int place);
// Where its slice of `parameter`, one of the layer's, lies in the arenas.
Range SliceOf(const LinearLayer& layer, const TensorInfo& parameter, int group_size, int place);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_HYBRID_HYBRID_LAYOUT_H_
