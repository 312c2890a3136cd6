// SPDX-License-Identifier: Apache-2.0
//
// The passes of base/winograd.h and base/narrow_winograd.h as steps of a convolution's kernel.
// Thread-safety: pure functions; Program's rules for what is added to one.
#ifndef GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_WINOGRAD_PASSES_H_
#define GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_WINOGRAD_PASSES_H_

#include <memory>

#include "kernels/onednn/base/narrow_winograd.h"
#include "kernels/onednn/base/winograd.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/program.h"
#include "model/ops/convolution.h"

namespace gg::onednn {

using SharedWinograd = std::shared_ptr<const Winograd>;
using SharedNarrowWinograd = std::shared_ptr<const NarrowWinograd>;

enum class Tiles { kUsual, kLarger };

// Null where op, layouts or processor do not allow it, or larger tiles would save nothing.
SharedWinograd WinogradOf(const Context& context, const model::Convolution& op, const Desc& x,
                          const Desc& y, Tiles tiles);
SharedNarrowWinograd NarrowWinogradOf(const Context& context, const model::Convolution& op,
                                      const Desc& x, const Desc& y);

void AddWinogradBackwardData(Program& program, const SharedWinograd& winograd, Place dy);

// These two are for either kind.
template <typename Shared>
void AddWinogradForward(ProgramKernel& kernel, const Context& context, const Shared& winograd,
                        Fused activation);
template <typename Shared>
void AddWinogradBackwardParameters(Program& program, const Shared& winograd, Place dy);

}  // namespace gg::onednn

#endif  // GOSSIPGRAD_KERNELS_ONEDNN_OPS_PASSES_WINOGRAD_PASSES_H_
