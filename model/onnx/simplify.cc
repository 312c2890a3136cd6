// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/simplify.h"

#include <cmath>
#include <memory>
#include <utility>
#include <vector>

#include "core/status.h"
#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/reductions.h"
#include "model/ops/tensors.h"

namespace gg::model::onnx {
namespace {

bool Near(double a, double b) {
  return std::abs(a - b) <= 1e-5 * std::abs(b);
}

class Simplifier {
 public:
  Simplifier(Graph* graph, std::vector<Shape> shapes)
      : graph_(*graph),
        shapes_(std::move(shapes)),
        maker_(graph->values.size(), nullptr),
        uses_(graph->values.size(), 0) {
    for (Node& node : graph_.nodes) {
      for (const ValueId v : node.outputs) maker_[v] = &node;
      for (const ValueId v : node.inputs) ++uses_[v];
    }
    for (const Head& head : graph_.heads) ++uses_[head.value];
  }

  // In the order of computation: what a pattern makes may be a part of a later one.
  void Run() {
    for (Node& node : graph_.nodes) {
      if (Gelu(node) || Gated(node) || PlainLayerNorm(node) || AffineLayerNorm(node)) continue;
      if (LinearBias(node)) continue;
      TwoAffines(node);
    }
  }

 private:
  // The node of an op of this kind that makes the value; null: another kind.
  template <typename O>
  const Node* Made(ValueId value) const {
    const Node* node = maker_[value];
    return node != nullptr && dynamic_cast<const O*>(node->op.get()) != nullptr ? node : nullptr;
  }
  template <typename O>
  static const auto& Options(const Node& node) {
    return static_cast<const O&>(*node.op).options;
  }

  // The input of a unary function, -1: the value is something else.
  ValueId Of(UnaryOptions::Kind kind, ValueId value, double a = 0, double b = 0) const {
    const Node* node = Made<Unary>(value);
    if (node == nullptr) return -1;
    const UnaryOptions& options = Options<Unary>(*node);
    const bool same = options.kind == kind && (a == 0 || Near(options.a, a)) &&
                      (kind == UnaryOptions::kErf || b == options.b || Near(options.b, b));
    return same ? node->inputs[0] : -1;
  }

  bool IsBinary(const Node& node, BinaryOptions::Kind kind) const {
    return dynamic_cast<const Binary*>(node.op.get()) != nullptr &&
           Options<Binary>(node).kind == kind;
  }

  // The two inputs in both orders.
  template <typename Match>
  static bool InBothOrders(const Node& node, Match match) {
    return match(node.inputs[0], node.inputs[1]) || match(node.inputs[1], node.inputs[0]);
  }

  template <typename O>
  static bool Become(Node& node, decltype(O::options) options, ValueId input) {
    node.op = std::make_shared<const O>(std::move(options));
    node.inputs = {input};
    return true;
  }

  // Nobody else reads the value.
  bool Once(ValueId value) const { return uses_[value] == 1; }

  // x where `value` is 1 + erf(x / sqrt 2), else -1.
  ValueId OnePlusErf(ValueId value) const {
    const ValueId erf = Of(UnaryOptions::kAffine, value, 1, 1);
    if (erf < 0) return -1;
    const ValueId scaled = Of(UnaryOptions::kErf, erf);
    return scaled < 0 ? -1 : Of(UnaryOptions::kAffine, scaled, std::sqrt(0.5));
  }

  bool Gelu(Node& node) {
    ValueId x = -1;
    // 0.5 (x (1 + erf)) or (0.5 x) (1 + erf).
    if (dynamic_cast<const Unary*>(node.op.get()) != nullptr) {
      const ValueId product = Of(UnaryOptions::kAffine, node.outputs[0], 0.5);
      if (product < 0 || maker_[product] == nullptr ||
          !IsBinary(*maker_[product], BinaryOptions::kMultiply)) {
        return false;
      }
      InBothOrders(*maker_[product], [&](ValueId a, ValueId b) {
        x = OnePlusErf(b) == a ? a : -1;
        return x >= 0;
      });
    } else if (IsBinary(node, BinaryOptions::kMultiply)) {
      InBothOrders(node, [&](ValueId a, ValueId b) {
        const ValueId halved = Of(UnaryOptions::kAffine, a, 0.5);
        x = halved >= 0 && OnePlusErf(b) == halved ? halved : -1;
        return x >= 0;
      });
    }
    return x >= 0 && Become<Unary>(node, {.kind = UnaryOptions::kGelu}, x);
  }

  bool Gated(Node& node) {
    if (!IsBinary(node, BinaryOptions::kMultiply)) return false;
    return InBothOrders(node, [&](ValueId x, ValueId gate) {
      if (Of(UnaryOptions::kSigmoid, gate) == x) {
        return Become<Unary>(node, {.kind = UnaryOptions::kSilu}, x);
      }
      return Of(UnaryOptions::kHardSigmoid, gate, 1.0 / 6, 0.5) == x &&
             Become<Unary>(node, {.kind = UnaryOptions::kHardSwish}, x);
    });
  }

  // How many last dimensions `value` is the mean of, and of what; 0: it is no such mean.
  std::pair<int64_t, ValueId> MeanOfLast(ValueId value) const {
    const Node* node = Made<Reduce>(value);
    if (node == nullptr) return {0, -1};
    const ReduceOptions& options = Options<Reduce>(*node);
    const auto rank = static_cast<int64_t>(shapes_[node->inputs[0]].size());
    const auto count = static_cast<int64_t>(options.axes.size());
    for (int64_t i = 0; i < count; ++i) {
      const int64_t axis = options.axes[static_cast<size_t>(i)];
      if ((axis < 0 ? axis + rank : axis) != rank - count + i) return {0, -1};
    }
    const bool means = options.kind == ReduceOptions::kMean && options.keep;
    return means ? std::pair(count, node->inputs[0]) : std::pair(int64_t{0}, ValueId{-1});
  }

  // (x - mean) / sqrt(mean((x - mean)^2) + epsilon)
  bool PlainLayerNorm(Node& node) {
    if (!IsBinary(node, BinaryOptions::kDivide)) return false;
    const ValueId centred = node.inputs[0];
    const Node* difference = Made<Binary>(centred);
    if (difference == nullptr || !IsBinary(*difference, BinaryOptions::kSubtract)) return false;
    const ValueId x = difference->inputs[0];
    const auto [dimensions, of] = MeanOfLast(difference->inputs[1]);
    if (dimensions == 0 || of != x) return false;
    const ValueId sum = Of(UnaryOptions::kSqrt, node.inputs[1]);
    if (sum < 0) return false;
    const Node* shifted = Made<Unary>(sum);
    if (shifted == nullptr) return false;
    const UnaryOptions& shift = Options<Unary>(*shifted);
    if (shift.kind != UnaryOptions::kAffine || shift.a != 1 || !(shift.b > 0)) return false;
    const auto [again, squares] = MeanOfLast(shifted->inputs[0]);
    if (again != dimensions || Of(UnaryOptions::kPower, squares, 2) != centred) return false;
    return Become<LayerNorm>(node, {.dimensions = dimensions, .epsilon = shift.b, .affine = false},
                             x);
  }

  // A parameter that one node reads, of this shape.
  const Node* Own(ValueId value, const Shape& shape) const {
    const Node* node = Made<ParameterValue>(value);
    return node != nullptr && Once(value) && Options<ParameterValue>(*node).shape == shape
               ? node
               : nullptr;
  }

  // normalised * weight + bias
  bool AffineLayerNorm(Node& node) {
    if (!IsBinary(node, BinaryOptions::kAdd)) return false;
    return InBothOrders(node, [&](ValueId product, ValueId bias) {
      const Node* multiply = Made<Binary>(product);
      if (multiply == nullptr || !IsBinary(*multiply, BinaryOptions::kMultiply) || !Once(product)) {
        return false;
      }
      return InBothOrders(*multiply, [&](ValueId normalised, ValueId weight) {
        const Node* plain = Made<LayerNorm>(normalised);
        if (plain == nullptr || !Once(normalised)) return false;
        LayerNormOptions options = Options<LayerNorm>(*plain);
        const Shape& in = shapes_[normalised];
        const Shape last(in.end() - options.dimensions, in.end());
        const Node *of_weight = Own(weight, last), *of_bias = Own(bias, last);
        if (options.affine || of_weight == nullptr || of_bias == nullptr) return false;
        options.affine = true;
        node.parameters = {of_weight->parameters[0], of_bias->parameters[0]};
        node.name = BeforeDot(of_weight->name, node.name);
        return Become<LayerNorm>(node, options, plain->inputs[0]);
      });
    });
  }

  bool LinearBias(Node& node) {
    if (!IsBinary(node, BinaryOptions::kAdd)) return false;
    return InBothOrders(node, [&](ValueId product, ValueId bias) {
      const Node* linear = Made<Linear>(product);
      if (linear == nullptr || !Once(product)) return false;
      LinearOptions options = Options<Linear>(*linear);
      const Node* own = Own(bias, {options.out_features});
      if (options.bias || own == nullptr) return false;
      options.bias = true;
      node.parameters = {linear->parameters[0], own->parameters[0]};
      node.name = linear->name;
      return Become<Linear>(node, options, linear->inputs[0]);
    });
  }

  // a (c x + d) + b
  bool TwoAffines(Node& node) {
    if (dynamic_cast<const Unary*>(node.op.get()) == nullptr || !Once(node.inputs[0])) return false;
    const Node* inner = Made<Unary>(node.inputs[0]);
    if (inner == nullptr) return false;
    const UnaryOptions &outer = Options<Unary>(node), &before = Options<Unary>(*inner);
    if (outer.kind != UnaryOptions::kAffine || before.kind != UnaryOptions::kAffine) return false;
    const UnaryOptions both = {
        .kind = UnaryOptions::kAffine, .a = outer.a * before.a, .b = outer.a * before.b + outer.b};
    if (!std::isfinite(both.a) || !std::isfinite(both.b)) return false;
    return Become<Unary>(node, both, inner->inputs[0]);
  }

  // "ln.weight" is of node "ln".
  static std::string BeforeDot(const std::string& parameter, const std::string& otherwise) {
    const size_t dot = parameter.rfind('.');
    return dot == std::string::npos || dot == 0 ? otherwise : parameter.substr(0, dot);
  }

  Graph& graph_;
  const std::vector<Shape> shapes_;
  std::vector<const Node*> maker_;
  std::vector<int> uses_;
};

}  // namespace

absl::StatusOr<Graph> Simplify(Graph graph) {
  GG_ASSIGN_OR_RETURN(auto shapes, InferShapes(graph, 1));
  Simplifier(&graph, std::move(shapes)).Run();
  return Prune(graph);
}

Graph Prune(const Graph& graph) {
  std::vector<bool> needed(graph.values.size());
  for (const Head& head : graph.heads) needed[head.value] = true;
  std::vector<bool> kept(graph.nodes.size());
  for (size_t i = graph.nodes.size(); i-- > 0;) {
    for (const ValueId v : graph.nodes[i].outputs) kept[i] = kept[i] || needed[v];
    if (!kept[i]) continue;
    for (const ValueId v : graph.nodes[i].inputs) needed[v] = true;
  }
  Graph pruned;
  pruned.name = graph.name;
  pruned.class_names = graph.class_names;
  pruned.constants = graph.constants;
  pruned.aliases = graph.aliases;
  pruned.input_shape = graph.input_shape;
  std::vector<ValueId> value_of(graph.values.size(), -1);
  const auto keep_value = [&](ValueId old) {
    value_of[old] = static_cast<ValueId>(pruned.values.size());
    pruned.values.push_back(graph.values[old]);
  };
  std::vector<int> parameter_of(graph.parameters.size(), -1), buffer_of(graph.buffers.size(), -1);
  const auto keep_tensor = [](const auto& tensor, int& id, auto& tensors) {
    if (id < 0) {
      id = static_cast<int>(tensors.size());
      tensors.push_back(tensor);
    }
    return id;
  };
  keep_value(graph.input);
  pruned.input = 0;
  for (size_t i = 0; i < graph.nodes.size(); ++i) {
    if (!kept[i]) continue;
    Node node = graph.nodes[i];
    for (ValueId& v : node.inputs) v = value_of[v];
    for (ValueId& v : node.outputs) {
      keep_value(v);
      v = value_of[v];
    }
    for (ParameterId& p : node.parameters) {
      p = keep_tensor(graph.parameters[p], parameter_of[p], pruned.parameters);
    }
    for (BufferId& b : node.buffers)
      b = keep_tensor(graph.buffers[b], buffer_of[b], pruned.buffers);
    pruned.nodes.push_back(std::move(node));
  }
  for (Head head : graph.heads) {
    head.value = value_of[head.value];
    pruned.heads.push_back(head);
  }
  return pruned;
}

}  // namespace gg::model::onnx
