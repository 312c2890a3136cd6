// SPDX-License-Identifier: Apache-2.0
//
// Memory for loops that take floats or bf16. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_TESTS_UNIT_KERNELS_ONEDNN_TYPED_VALUES_H_
#define GOSSIPGRAD_TESTS_UNIT_KERNELS_ONEDNN_TYPED_VALUES_H_

#include <cstddef>
#include <utility>
#include <vector>

#include "kernels/reference/ops/half.h"

namespace gg::onednn_test {

class TypedValues {
 public:
  TypedValues(bool bfloat16, std::vector<float> values)
      : floats_(std::move(values)), halves_(bfloat16 ? floats_.size() : 0) {
    for (size_t i = 0; i < halves_.size(); ++i) reference::FromFloat(floats_[i], halves_[i]);
  }
  void* data() { return halves_.empty() ? static_cast<void*>(floats_.data()) : halves_.data(); }
  // What the memory holds now.
  const std::vector<float>& Values() {
    for (size_t i = 0; i < halves_.size(); ++i) floats_[i] = reference::ToFloat(halves_[i]);
    return floats_;
  }

 private:
  std::vector<float> floats_;
  std::vector<reference::Bfloat16> halves_;
};

}  // namespace gg::onednn_test

#endif  // GOSSIPGRAD_TESTS_UNIT_KERNELS_ONEDNN_TYPED_VALUES_H_
