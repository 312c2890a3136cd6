// SPDX-License-Identifier: Apache-2.0
//
// The weights of a kernel in the layout and type that a pass wants.
// Thread-safety: thread-compatible. Throws dnnl::error.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_PACKED_WEIGHTS_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_PACKED_WEIGHTS_H_

#include <optional>

#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {

// Where `pass`, a program of `kernel`, finds parameter 0 in layout `want`; `view`: how the parameter is read for it. At inference Load
// copies it, once for all passes of an evaluation. In training each pass does, into its scratch: a copy that keeps from the forward
// to the backward pass takes memory when there is least. `result`: as for Program::Add.
// Passes must not share a copy because their layouts compare equal: oneDNN describes a square
// matrix and its transpose alike.
inline Place WeightsIn(const Desc& want, const Desc& view, ProgramKernel& kernel, Program& pass,
                       std::optional<Place> result = std::nullopt) {
  const Place outside{Place::kParameter, 0};
  if (kernel.training()) return pass.Wanted(view, outside, want, result);
  if (SameLayout(view, want)) return outside;
  const Place inside = kernel.packed.Add(want.get_size());
  kernel.load.Reorder(view, outside, want, inside);
  return inside;
}

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_PACKED_WEIGHTS_H_
