// SPDX-License-Identifier: Apache-2.0
//
// The whole-vector operations of a device (mixing, norms, optimizers, loss scaling) as cases.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_KERNELS_CHECK_VECTOR_CASES_H_
#define GOSSIPGRAD_KERNELS_CHECK_VECTOR_CASES_H_

#include <functional>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/check/compare.h"

namespace gg::kernel_test {

// In memory of the device, all of one size. `v` is positive.
struct Operands {
  Flat g, m, v, w, r;
  LossScale* scale;
};

struct VectorCase {
  const char *family, *name;
  // Returns the operation's scalar result, or 0 if it has none.
  std::function<absl::StatusOr<double>(Device&, Stream&, const Operands&)> run;
};
std::vector<VectorCase> VectorCases();

// The errors of all operands and of the result, against the reference device.
absl::StatusOr<std::vector<TensorError>> CompareVectors(Device& device, const VectorCase& c);

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_KERNELS_CHECK_VECTOR_CASES_H_
