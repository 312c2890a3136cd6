// SPDX-License-Identifier: Apache-2.0
//
// Windows of convolution and pooling as operator set 17 has them.
// Thread-safety: pure functions but for what they write to.
#ifndef GOSSIPGRAD_MODEL_ONNX_WRITE_WINDOW_H_
#define GOSSIPGRAD_MODEL_ONNX_WRITE_WINDOW_H_

#include <string>

#include "model/onnx/emitter.h"
#include "model/ops/pooling.h"
#include "model/ops/window.h"

namespace gg::model::onnx {

void WriteWindow(NodeWriter node, const Window& window, bool dilations);

// A pool that is not global, from `input` of shape `in` to `output` of shape `out`.
void WritePool(const PoolOptions& options, const Shape& in, const Shape& out, std::string input,
               const std::string& output, Emitter* emit);

}  // namespace gg::model::onnx

#endif  // GOSSIPGRAD_MODEL_ONNX_WRITE_WINDOW_H_
