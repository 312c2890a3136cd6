// SPDX-License-Identifier: Apache-2.0
//
// Ops and shapes that lead the oneDNN device into each of its ways.
#ifndef GOSSIPGRAD_TESTS_UNIT_KERNELS_ONEDNN_OP_CASES_H_
#define GOSSIPGRAD_TESTS_UNIT_KERNELS_ONEDNN_OP_CASES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "model/ops/convolution.h"

namespace gg::onednn_test {

struct OpCase {
  std::string name;
  std::shared_ptr<const model::Op> op;
  std::vector<model::Shape> inputs;
  std::shared_ptr<const model::Op> activation = nullptr;
  bool first = false;  // nobody wants the gradient of input 0
  bool adds = false;   // the last input is added to the op's output
};

std::shared_ptr<const model::Op> Conv(int64_t out, model::Window window, int64_t groups = 1,
                                      bool bias = true);

std::vector<OpCase> Cases();

}  // namespace gg::onednn_test

#endif  // GOSSIPGRAD_TESTS_UNIT_KERNELS_ONEDNN_OP_CASES_H_
