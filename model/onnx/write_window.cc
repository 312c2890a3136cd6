// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/write_window.h"

#include <algorithm>

namespace gg::model::onnx {

void WriteWindow(NodeWriter node, const Window& window, bool dilations) {
  node.Ints("kernel_shape", window.kernel).Ints("strides", window.stride).Ints("pads", window.pad);
  if (dilations) node.Ints("dilations", window.dilation);
}

void WritePool(const PoolOptions& options, const Shape& in, const Shape& out, std::string input,
               const std::string& output, Emitter* emit) {
  Window window = options.window;
  // With ceil_mode PyTorch leaves out a last window that would begin behind the image; operator set 17 counts it. So padding and
  // pixels behind the last window go, and there is nothing to round up.
  for (int d = 0; window.ceil_mode && d < 2; ++d) {
    const int64_t size = in[2 + d];
    const int64_t end = (out[2 + d] - 1) * window.stride[d] + Reach(window, d) - window.pad[d];
    window.pad[d + 2] = std::clamp<int64_t>(end - size, 0, window.pad[d + 2]);
    if (end >= size) continue;
    input = emit->Step("Slice",
                       {input, emit->Integers({0}), emit->Integers({end}), emit->Integers({2 + d})},
                       output);
  }
  const bool maximum = options.kind == PoolOptions::kMax;
  NodeWriter written = emit->Node(maximum ? "MaxPool" : "AveragePool", {input}, output);
  written.Int("ceil_mode", window.ceil_mode ? 1 : 0);
  if (!maximum) written.Int("count_include_pad", options.count_include_pad ? 1 : 0);
  WriteWindow(written, window, maximum);
}

}  // namespace gg::model::onnx
