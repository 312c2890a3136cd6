// SPDX-License-Identifier: Apache-2.0
#include "model/ops/attention.h"

#include "model/ops/inputs.h"

namespace gg::model {

absl::StatusOr<OpDesc> Attention::Describe(absl::Span<const Shape> inputs) const {
  if (inputs != absl::MakeConstSpan(options.inputs)) {
    return Refused("its views were made for inputs of other shapes");
  }
  OpDesc desc;
  desc.outputs = {options.output};
  const auto queries = static_cast<int64_t>(options.q.offsets.size()) * options.q.rows;
  desc.multiply_adds =
      CappedProduct(CappedProduct(queries, options.k.rows), options.k.columns + options.v.columns);
  return desc;
}

}  // namespace gg::model
