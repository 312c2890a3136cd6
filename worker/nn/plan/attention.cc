// SPDX-License-Identifier: Apache-2.0
#include "worker/nn/plan/attention.h"

#include <algorithm>
#include <cmath>
#include <memory>
#include <optional>
#include <utility>

#include "kernels/kernel.h"
#include "model/ops/attention.h"
#include "model/ops/elementwise.h"
#include "model/ops/reductions.h"
#include "model/ops/shape_ops.h"
#include "model/ops/tensors.h"

namespace gg::plan {
namespace {

// A value as `scale` times some elements of the dense value `root`.
struct StridedValue {
  model::ValueId root;
  model::Shape shape;
  std::vector<int64_t> strides;
  int64_t offset = 0;
  double scale = 1;
};

StridedValue DenseValue(model::ValueId root, const model::Shape& shape) {
  StridedValue value{root, shape, std::vector<int64_t>(shape.size(), 1)};
  for (size_t d = shape.size(); d-- > 1;) value.strides[d - 1] = value.strides[d] * shape[d];
  return value;
}

// Nothing if the new shape joins dimensions that are not evenly spaced.
std::optional<StridedValue> Reshaped(const StridedValue& from, const model::Shape& shape) {
  StridedValue to{from.root, shape, std::vector<int64_t>(shape.size(), 1), from.offset, from.scale};
  size_t old = from.shape.size();
  int64_t left = 1, stride = 1;  // of the evenly spaced elements at hand
  for (size_t d = shape.size(); d-- > 0;) {
    while (left % shape[d] != 0) {
      if (from.shape[--old] == 1) continue;
      if (left == 1) stride = from.strides[old];
      if (from.strides[old] != stride * left) return std::nullopt;
      left *= from.shape[old];
    }
    to.strides[d] = stride;
    stride *= shape[d];
    left /= shape[d];
  }
  return to;
}

void SwapLastTwo(StridedValue& value) {
  std::iter_swap(value.shape.end() - 1, value.shape.end() - 2);
  std::iter_swap(value.strides.end() - 1, value.strides.end() - 2);
}

// Nothing unless its rows are contiguous.
std::optional<model::AttentionOptions::View> MatricesOf(const StridedValue& value) {
  const size_t row = value.shape.size() - 2;
  if (value.strides.back() != 1) return std::nullopt;
  std::vector<int64_t> offsets = {value.offset};
  for (size_t d = 0; d < row; ++d) {
    std::vector<int64_t> more;
    for (const int64_t offset : offsets) {
      for (int64_t i = 0; i < value.shape[d]; ++i) more.push_back(offset + i * value.strides[d]);
    }
    offsets = std::move(more);
  }
  return model::AttentionOptions::View{.rows = value.shape[row],
                                       .columns = value.shape.back(),
                                       .stride = value.strides[row],
                                       .offsets = std::move(offsets)};
}

// Whether writing through the views overwrites each gradient, and no element twice.
bool CoversInputsOnce(const model::AttentionOptions& options) {
  for (size_t input = 0; input < options.inputs.size(); ++input) {
    std::vector<std::pair<int64_t, int64_t>> rows;  // begin, size
    for (const auto* view : {&options.q, &options.k, &options.v}) {
      if (view->input != input) continue;
      for (const int64_t offset : view->offsets) {
        for (int64_t r = 0; r < view->rows; ++r) {
          rows.emplace_back(offset + r * view->stride, view->columns);
        }
      }
    }
    std::sort(rows.begin(), rows.end());
    int64_t end = 0;
    for (const auto& [begin, size] : rows) {
      if (begin != end) return false;
      end += size;
    }
    if (end != model::Elements(options.inputs[input])) return false;
  }
  return true;
}

class AttentionFinder {
 public:
  AttentionFinder(const model::Graph& graph, const std::vector<model::Shape>& shapes)
      : shapes_(shapes), maker_(graph.values.size()) {
    for (const model::Node& node : graph.nodes) {
      for (const model::ValueId v : node.outputs) maker_[v] = &node;
    }
  }

  // What computes the same as `last`: the second matmul, or a transpose of its result.
  std::optional<model::Node> Find(const model::Node& last) const {
    model::ValueId value = last.outputs[0];
    StridedValue y = DenseValue(value, shapes_[value]);
    if (const auto* transpose = OpOf<model::Transpose>(value)) {
      const StridedValue dense = y;
      for (size_t d = 0; d < dense.shape.size(); ++d) {
        y.shape[transpose->options.permutation[d]] = dense.shape[d];
        y.strides[transpose->options.permutation[d]] = dense.strides[d];
      }
      value = InputOf(value, 0);
    }
    const auto* second = OpOf<model::MatMul>(value);
    if (second == nullptr || second->options.transpose_a) return std::nullopt;
    const auto* softmax = OpOf<model::Softmax>(InputOf(value, 0));
    const auto last_axis = static_cast<int64_t>(shapes_[InputOf(value, 0)].size()) - 1;
    if (softmax == nullptr || softmax->options.log ||
        (softmax->options.axis != -1 && softmax->options.axis != last_axis)) {
      return std::nullopt;
    }
    model::ValueId scores = InputOf(InputOf(value, 0), 0);
    double scale = 1;
    for (; FactorOf(scores).has_value(); scores = InputOf(scores, 0)) scale *= *FactorOf(scores);
    const auto* first = OpOf<model::MatMul>(scores);
    if (first == nullptr) return std::nullopt;
    StridedValue q = Trace(InputOf(scores, 0)), k = Trace(InputOf(scores, 1)),
                 v = Trace(InputOf(value, 1));
    if (first->options.transpose_a) SwapLastTwo(q);
    if (!first->options.transpose_b) SwapLastTwo(k);
    if (second->options.transpose_b) SwapLastTwo(v);
    return NodeOf(last, q, k, v, y, static_cast<float>(scale * q.scale * k.scale));
  }

 private:
  template <typename Op>
  const Op* OpOf(model::ValueId value) const {
    return maker_[value] == nullptr ? nullptr : dynamic_cast<const Op*>(maker_[value]->op.get());
  }
  model::ValueId InputOf(model::ValueId value, size_t i) const { return maker_[value]->inputs[i]; }

  // Of a value that is a multiple of its node's input.
  std::optional<double> FactorOf(model::ValueId value) const {
    const auto* unary = OpOf<model::Unary>(value);
    if (unary == nullptr || unary->options.kind != model::UnaryOptions::kAffine ||
        unary->options.b != 0) {
      return std::nullopt;
    }
    return unary->options.a;
  }

  // Back to the nearest value that has to be computed. No exporter writes longer chains.
  StridedValue Trace(model::ValueId value, int depth = 16) const {
    const model::Shape& shape = shapes_[value];
    if (depth == 0) return DenseValue(value, shape);
    const auto input = [&] { return Trace(InputOf(value, 0), depth - 1); };
    if (const std::optional<double> factor = FactorOf(value)) {
      StridedValue scaled = input();
      scaled.scale *= *factor;
      return scaled;
    }
    if (const auto* transpose = OpOf<model::Transpose>(value)) {
      const StridedValue from = input();
      StridedValue to = from;
      to.shape = shape;
      for (size_t d = 0; d < shape.size(); ++d) {
        to.strides[d] = from.strides[transpose->options.permutation[d]];
      }
      return to;
    }
    if (const auto* slice = OpOf<model::Slice>(value)) {
      StridedValue part = input();
      const int64_t axis = slice->options.axis;
      int64_t& stride = *((axis < 0 ? part.strides.end() : part.strides.begin()) + axis);
      part.shape = shape;
      part.offset += slice->options.begin * stride;
      stride *= slice->options.step;
      return part;
    }
    if (OpOf<model::Reshape>(value) != nullptr) {
      if (std::optional<StridedValue> same = Reshaped(input(), shape)) return *same;
    }
    return DenseValue(value, shape);
  }

  std::optional<model::Node> NodeOf(const model::Node& last, const StridedValue& q,
                                    const StridedValue& k, const StridedValue& v,
                                    const StridedValue& y, float scale) const {
    if (!std::isfinite(scale) || scale <= 0 || v.scale != 1) return std::nullopt;
    model::Node node{.name = last.name, .op = nullptr, .outputs = last.outputs};
    model::AttentionOptions options;
    options.scale = scale;
    options.output = shapes_[y.root];
    for (const auto& [value, view] : {std::pair(&q, &options.q), std::pair(&k, &options.k),
                                      std::pair(&v, &options.v), std::pair(&y, &options.y)}) {
      auto matrices = MatricesOf(*value);
      const bool broadcast = !std::equal(value->shape.begin(), value->shape.end() - 2,
                                         y.shape.begin(), y.shape.end() - 2);
      if (!matrices.has_value() || broadcast) return std::nullopt;
      *view = *std::move(matrices);
      if (value == &y) continue;
      view->input = static_cast<size_t>(
          std::find(node.inputs.begin(), node.inputs.end(), value->root) - node.inputs.begin());
      if (view->input < node.inputs.size()) continue;
      node.inputs.push_back(value->root);
      options.inputs.push_back(shapes_[value->root]);
    }
    node.op = std::make_shared<model::Attention>(std::move(options));
    return node;
  }

  const std::vector<model::Shape>& shapes_;
  std::vector<const model::Node*> maker_;  // by value
};

}  // namespace

model::Graph FuseAttention(model::Graph graph, const std::vector<model::Shape>& shapes,
                           Device& device, DataType precision) {
  const AttentionFinder finder(graph, shapes);
  // Backwards, so that a transpose still finds its matmul.
  for (size_t n = graph.nodes.size(); n-- > 0;) {
    std::optional<model::Node> fused = finder.Find(graph.nodes[n]);
    if (!fused.has_value()) continue;
    KernelRequest request{.op = fused->op.get(), .precision = precision};
    for (const model::ValueId v : fused->inputs) request.inputs.push_back({.shape = shapes[v]});
    if (device.Prepare(request).ok() &&
        CoversInputsOnce(static_cast<const model::Attention&>(*fused->op).options)) {
      graph.nodes[n] = *std::move(fused);
    }
  }
  return graph;
}

}  // namespace gg::plan
