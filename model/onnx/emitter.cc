// SPDX-License-Identifier: Apache-2.0
#include "model/onnx/emitter.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "model/onnx/decode.h"

namespace gg::model::onnx {
namespace {

template <typename T>
std::string Raw(absl::Span<const T> values) {
  return std::string(reinterpret_cast<const char*>(values.data()), values.size() * sizeof(T));
}

void Fill(pb::Tensor* tensor, const Shape& shape, absl::Span<const float> values) {
  tensor->set_data_type(kFloat);
  for (const int64_t d : shape) tensor->add_dims(d);
  tensor->set_raw_data(Raw(values));
}

}  // namespace

pb::Attribute& NodeWriter::Add(absl::string_view name, int type) {
  pb::Attribute& attribute = *node_.add_attribute();
  attribute.set_name(std::string(name));
  attribute.set_type(type);
  return attribute;
}

NodeWriter& NodeWriter::Int(absl::string_view name, int64_t value) {
  Add(name, kIntAttribute).set_i(value);
  return *this;
}

NodeWriter& NodeWriter::Ints(absl::string_view name, absl::Span<const int64_t> values) {
  pb::Attribute& attribute = Add(name, kIntsAttribute);
  for (const int64_t value : values) attribute.add_ints(value);
  return *this;
}

NodeWriter& NodeWriter::Float(absl::string_view name, double value) {
  Add(name, kFloatAttribute).set_f(static_cast<float>(value));
  return *this;
}

std::string Emitter::Unique(absl::string_view name) {
  std::string unique(name);
  for (size_t n = 2; !names_.insert(unique).second; ++n) unique = absl::StrCat(name, "_", n);
  return unique;
}

NodeWriter Emitter::Node(absl::string_view op_type, std::vector<std::string> inputs,
                         std::string output) {
  pb::Node& node = *graph_.add_node();
  node.set_op_type(std::string(op_type));
  node.set_name(output);
  for (std::string& input : inputs) node.add_input(std::move(input));
  node.add_output(std::move(output));
  return NodeWriter(&node);
}

std::string Emitter::Step(absl::string_view op_type, std::vector<std::string> inputs,
                          absl::string_view base) {
  std::string output = Unique(absl::StrCat(base, "/", op_type));
  Node(op_type, std::move(inputs), output);
  return output;
}

void Emitter::Weight(const std::string& name, const Shape& shape, absl::Span<const float> values) {
  pb::Tensor& tensor = *graph_.add_initializer();
  tensor.set_name(name);
  Fill(&tensor, shape, values);
}

void Emitter::Constant(const std::string& name, const Shape& shape,
                       absl::Span<const float> values) {
  pb::Node& node = *graph_.add_node();
  node.set_op_type("Constant");
  node.set_name(name);
  node.add_output(name);
  pb::Attribute& attribute = *node.add_attribute();
  attribute.set_name("value");
  attribute.set_type(kTensorAttribute);
  Fill(attribute.mutable_t(), shape, values);
}

std::string Emitter::Number(double value) {
  const auto number = static_cast<float>(value);
  std::string& name = numbers_[number];
  if (name.empty()) {
    name = Unique(absl::StrCat("number_", number));
    Weight(name, {}, {number});
  }
  return name;
}

std::string Emitter::Integers(const std::vector<int64_t>& values) {
  std::string& name = integers_[values];
  if (name.empty()) {
    name = Unique(absl::StrCat("integers_", integers_.size()));
    pb::Tensor& tensor = *graph_.add_initializer();
    tensor.set_name(name);
    tensor.set_data_type(kInt64);
    tensor.add_dims(static_cast<int64_t>(values.size()));
    tensor.set_raw_data(Raw(absl::MakeConstSpan(values)));
  }
  return name;
}

}  // namespace gg::model::onnx
