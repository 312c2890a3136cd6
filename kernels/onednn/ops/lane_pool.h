// SPDX-License-Identifier: Apache-2.0
//
// Pooling where 16 samples or channels lie together, in loops over vectors of them (base/pool_loops.h): oneDNN knows no samples innermost, and its
// maximum loses NaN, so that a diverged run could look healthy.
// Thread-safety: see kernels/kernel.h.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_LANE_POOL_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_LANE_POOL_H_

#include "kernels/onednn/ops/environment.h"
#include "model/ops/pooling.h"

namespace gg::onednn {

// Whether the loops know the type and the window, and the input lies so or a maximum is asked for.
bool PrefersLanes(const Request& request, const model::Pool& op, const model::Window& window);

PreparedKernel PrepareLanePool(const Environment& environment, const Request& request,
                               const model::Pool& op, const model::Window& window);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_LANE_POOL_H_
