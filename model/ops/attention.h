// SPDX-License-Identifier: Apache-2.0
//
// y = softmax(scale q k^T) v for each head of each sample, on strided views of dense values.
// Only the planner makes this op, for one batch size and for devices that prepare it
// (worker/nn/plan/attention.h). Files never hold it, and it has no reference kernel.
// Thread-safety: see model/op.h.
#ifndef GOSSIPGRAD_MODEL_OPS_ATTENTION_H_
#define GOSSIPGRAD_MODEL_OPS_ATTENTION_H_

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "model/op.h"

namespace gg::model {

// The views of q, k and v together cover each element of the inputs once, and y those of the output.
struct AttentionOptions {
  // Element (r, c) of matrix h is at offsets[h] + r stride + c.
  struct View {
    size_t input = 0;
    int64_t rows = 0, columns = 0, stride = 0;
    std::vector<int64_t> offsets;
  };
  View q, k, v, y;
  float scale = 1;  // > 0
  std::vector<Shape> inputs;
  Shape output;
};

class Attention final : public Op {
 public:
  explicit Attention(AttentionOptions given) : options(std::move(given)) {}
  absl::string_view kind() const override { return "attention"; }
  absl::StatusOr<OpDesc> Describe(absl::Span<const Shape> inputs) const override;

  const AttentionOptions options;
};

}  // namespace gg::model

#endif  // GOSSIPGRAD_MODEL_OPS_ATTENTION_H_
