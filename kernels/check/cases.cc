// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/cases.h"

#include "absl/strings/str_cat.h"
#include "kernels/check/fill.h"

namespace gg::kernel_test {

std::vector<model::Shape> Case::shapes() const {
  std::vector<model::Shape> shapes;
  for (const CaseInput& input : inputs) shapes.push_back(input.shape);
  return shapes;
}

model::OpDesc Case::Describe() const {
  return op->Describe(shapes()).value();
}

std::vector<float> InputValues(const Case& c, size_t i) {
  const CaseInput& input = c.inputs[i];
  const auto count = static_cast<size_t>(model::Elements(input.shape));
  if (input.whole_below == 0) {
    return Filled(absl::StrCat("x", i), count, input.bound, input.centre);
  }
  std::vector<float> values;
  for (size_t e = 0; e < count; ++e) {
    values.push_back(static_cast<float>((e * 7 + 3) % static_cast<size_t>(input.whole_below)));
  }
  return values;
}

std::vector<float> ParameterValues(const model::ParameterDesc& parameter) {
  return Filled(parameter.name, static_cast<size_t>(model::Elements(parameter.shape)));
}

std::vector<float> BufferValues(const model::BufferDesc& buffer) {
  const auto count = static_cast<size_t>(model::Elements(buffer.shape));
  return buffer.initial == 1 ? Filled(buffer.name, count, 0.5f, 1.0f)  // a variance
                             : Filled(buffer.name, count);
}

std::vector<float> OutputGradientValues(const model::Shape& output) {
  return Filled("dy", static_cast<size_t>(model::Elements(output)));
}

const std::vector<Case>& AllCases() {
  static const std::vector<Case>* const cases = [] {
    auto* all = new std::vector<Case>;
    AddProductCases(*all);
    AddPoolCases(*all);
    AddNormalizationCases(*all);
    AddElementwiseCases(*all);
    AddRowCases(*all);
    AddMoverCases(*all);
    return all;
  }();
  return *cases;
}

}  // namespace gg::kernel_test
