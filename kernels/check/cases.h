// SPDX-License-Identifier: Apache-2.0
//
// The ops under test, each with many shapes. A case has the name and the numbers of its namesake in
// scripts/goldens/kernels.py, whose answers lie in tests/conformance/kernel/testdata.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CHECK_CASES_H_
#define GOSSIPGRAD_KERNELS_CHECK_CASES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "model/op.h"

namespace gg::kernel_test {

struct CaseInput {
  model::Shape shape;
  float bound = 1, centre = 0;
  int64_t whole_below = 0;  // unless 0: whole numbers below this
};

struct Case {
  std::string family, name;
  std::shared_ptr<const model::Op> op;
  std::vector<CaseInput> inputs;

  std::string FullName() const { return family + "." + name; }
  std::vector<model::Shape> shapes() const;
  // What the op makes of the shapes, which it accepts.
  model::OpDesc Describe() const;
};

// Values of input i, of a parameter or of a buffer before the step.
std::vector<float> InputValues(const Case& c, size_t i);
std::vector<float> ParameterValues(const model::ParameterDesc& parameter);
std::vector<float> BufferValues(const model::BufferDesc& buffer);
std::vector<float> OutputGradientValues(const model::Shape& output);

void AddProductCases(
    std::vector<Case>& cases);  // convolution, linear, matmul; embedding, parameter, constant
void AddPoolCases(std::vector<Case>& cases);
void AddNormalizationCases(std::vector<Case>& cases);
void AddElementwiseCases(std::vector<Case>& cases);
void AddRowCases(std::vector<Case>& cases);    // softmax, reduce
void AddMoverCases(std::vector<Case>& cases);  // reshape to expand
const std::vector<Case>& AllCases();

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_KERNELS_CHECK_CASES_H_
