// SPDX-License-Identifier: Apache-2.0
#include "bench/engine/describe.h"

#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "model/ops/convolution.h"
#include "model/ops/elementwise.h"
#include "model/ops/linear.h"
#include "model/ops/normalization.h"
#include "model/ops/pooling.h"
#include "model/ops/shape_ops.h"

namespace gg::bench {
namespace {

using Json = nlohmann::json;

Json Of(const model::Window& window) {
  return {{"kernel", window.kernel},
          {"stride", window.stride},
          {"dilation", window.dilation},
          {"pad", window.pad},
          {"ceil", window.ceil_mode}};
}

Json Of(const std::vector<model::ParameterDesc>& parameters) {
  Json list = Json::array();
  for (const model::ParameterDesc& parameter : parameters) {
    const model::Initializer& initial = parameter.initial;
    const char* kind = initial.kind == model::Initializer::kConstant  ? "constant"
                       : initial.kind == model::Initializer::kUniform ? "uniform"
                                                                      : "normal";
    list.push_back(
        {{"name", parameter.name},
         {"initial", {{"kind", kind}, {"bound", initial.bound}, {"centre", initial.centre}}}});
  }
  return list;
}

// Null for an op that is not known here.
Json Attributes(const model::Op& op) {
  if (const auto* c = dynamic_cast<const model::Convolution*>(&op)) {
    return {{"out", c->options.out_channels},
            {"window", Of(c->options.window)},
            {"groups", c->options.groups},
            {"bias", c->options.bias}};
  }
  if (const auto* l = dynamic_cast<const model::Linear*>(&op)) {
    return {{"out", l->options.out_features}, {"bias", l->options.bias}};
  }
  if (const auto* p = dynamic_cast<const model::Pool*>(&op)) {
    return {{"max", p->options.kind == model::PoolOptions::kMax},
            {"window", Of(p->options.window)},
            {"global", p->options.global},
            {"count_pad", p->options.count_include_pad}};
  }
  if (const auto* b = dynamic_cast<const model::BatchNorm*>(&op)) {
    return {{"epsilon", b->options.epsilon}, {"momentum", b->options.momentum}};
  }
  if (const auto* l = dynamic_cast<const model::Lrn*>(&op)) {
    return {{"size", l->options.size},
            {"alpha", l->options.alpha},
            {"beta", l->options.beta},
            {"bias", l->options.bias}};
  }
  if (const auto* u = dynamic_cast<const model::Unary*>(&op)) {
    if (u->options.kind == model::UnaryOptions::kRelu) return {{"function", "relu"}};
    if (u->options.kind == model::UnaryOptions::kSigmoid) return {{"function", "sigmoid"}};
    if (u->options.kind == model::UnaryOptions::kTanh) return {{"function", "tanh"}};
    if (u->options.kind == model::UnaryOptions::kPower) {
      return {{"function", "power"}, {"a", u->options.a}};
    }
    if (u->options.kind == model::UnaryOptions::kAffine) {
      return {{"function", "affine"}, {"a", u->options.a}, {"b", u->options.b}};
    }
    return nullptr;
  }
  if (const auto* b = dynamic_cast<const model::Binary*>(&op)) {
    if (b->options.kind == model::BinaryOptions::kAdd) return {{"function", "add"}};
    if (b->options.kind == model::BinaryOptions::kMultiply) return {{"function", "multiply"}};
    return nullptr;
  }
  if (const auto* d = dynamic_cast<const model::Dropout*>(&op)) {
    return {{"probability", d->options.probability}};
  }
  if (const auto* f = dynamic_cast<const model::Flatten*>(&op)) {
    return {{"axis", f->options.axis}};
  }
  if (const auto* c = dynamic_cast<const model::Concat*>(&op)) {
    return {{"axis", c->options.axis}};
  }
  if (const auto* s = dynamic_cast<const model::Slice*>(&op)) {
    return {{"axis", s->options.axis},
            {"begin", s->options.begin},
            {"end", s->options.end},
            {"step", s->options.step}};
  }
  if (const auto* p = dynamic_cast<const model::Pad*>(&op)) {
    return {
        {"before", p->options.before}, {"after", p->options.after}, {"value", p->options.value}};
  }
  return nullptr;
}

}  // namespace

absl::StatusOr<int64_t> TrainingMultiplyAdds(const model::Graph& graph) {
  GG_ASSIGN_OR_RETURN(const std::vector<model::Shape> shapes, model::InferShapes(graph, 1));
  int64_t multiply_adds = 0;
  std::set<model::ValueId> trained;  // depends on a parameter
  for (const model::Node& node : graph.nodes) {
    std::vector<model::Shape> inputs;
    bool data_gradient = false;
    for (const model::ValueId input : node.inputs) {
      inputs.push_back(shapes[static_cast<size_t>(input)]);
      data_gradient |= trained.contains(input);
    }
    GG_ASSIGN_OR_RETURN(const model::OpDesc desc, node.op->Describe(inputs));
    const bool parameter_gradient = !desc.parameters.empty();
    multiply_adds += desc.multiply_adds * (1 + int{parameter_gradient} + int{data_gradient});
    if (parameter_gradient || data_gradient) {
      trained.insert(node.outputs.begin(), node.outputs.end());
    }
  }
  return multiply_adds;
}

absl::StatusOr<Json> Describe(const model::Graph& graph) {
  GG_ASSIGN_OR_RETURN(const std::vector<model::Shape> shapes, model::InferShapes(graph, 1));
  GG_ASSIGN_OR_RETURN(const int64_t multiply_adds, TrainingMultiplyAdds(graph));
  Json nodes = Json::array(), heads = Json::array();
  for (const model::Node& node : graph.nodes) {
    std::vector<model::Shape> inputs;
    for (const model::ValueId input : node.inputs)
      inputs.push_back(shapes[static_cast<size_t>(input)]);
    GG_ASSIGN_OR_RETURN(const model::OpDesc desc, node.op->Describe(inputs));
    const Json attributes = Attributes(*node.op);
    if (attributes.is_null()) {
      return absl::UnimplementedError(
          absl::StrCat(node.name, ": ", node.op->kind(), " ", node.op->Text(),
                       ": add it to bench/engine/describe.cc and network.py"));
    }
    nodes.push_back({{"kind", std::string(node.op->kind())},
                     {"inputs", node.inputs},
                     {"output", node.outputs[0]},
                     {"of", inputs.empty() ? Json::array() : Json(inputs[0])},
                     {"attributes", attributes},
                     {"parameters", Of(desc.parameters)}});
  }
  for (const model::Head& head : graph.heads) {
    if (head.loss.kind != model::Loss::kSoftmaxCrossEntropy || head.loss.label_smoothing != 0) {
      return absl::UnimplementedError("a loss other than softmax cross-entropy");
    }
    heads.push_back({{"value", head.value}, {"weight", head.weight}});
  }
  return Json{{"input", graph.input},
              {"shape", graph.input_shape},
              {"classes", shapes[static_cast<size_t>(graph.heads[0].value)][1]},
              {"multiply_adds", multiply_adds},
              {"parameters", model::ParameterCount(graph)},
              {"nodes", nodes},
              {"heads", heads}};
}

}  // namespace gg::bench
