// SPDX-License-Identifier: Apache-2.0
#include "model/stored.h"

#include <cstddef>
#include <utility>

namespace gg::model {

std::vector<float> Turned(const std::vector<float>& matrix, int64_t rows, int64_t columns) {
  const auto height = static_cast<size_t>(rows), width = static_cast<size_t>(columns);
  std::vector<float> turned(matrix.size());
  for (size_t i = 0; i < height; ++i) {
    for (size_t j = 0; j < width; ++j) turned[j * height + i] = matrix[i * width + j];
  }
  return turned;
}

Shape StoredShape(const Parameter& parameter) {
  if (parameter.row_in_files) return {parameter.shape[0], parameter.shape[1], parameter.shape[3]};
  if (!parameter.turned_in_files) return parameter.shape;
  return {parameter.shape[1], parameter.shape[0]};
}

std::shared_ptr<const std::vector<float>> StoredValues(const Parameter& parameter) {
  if (!parameter.turned_in_files || parameter.values == nullptr) return parameter.values;
  return std::make_shared<const std::vector<float>>(
      Turned(*parameter.values, parameter.shape[0], parameter.shape[1]));
}

void TakeStored(std::vector<float> values, Parameter* parameter) {
  if (parameter->turned_in_files) {
    values = Turned(values, parameter->shape[1], parameter->shape[0]);
  }
  parameter->values = std::make_shared<const std::vector<float>>(std::move(values));
}

void TakeStored(std::vector<float> values, Buffer* buffer) {
  buffer->values = std::make_shared<const std::vector<float>>(std::move(values));
}

}  // namespace gg::model
