// SPDX-License-Identifier: Apache-2.0
//
// How far a device is from the truth. fp32 is compared with PyTorch; a lower precision with the reference device (which is
// compared with PyTorch) on inputs rounded to it, so that both see the same maxima.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_CONFORMANCE_KERNEL_COMPARE_H_
#define GOSSIPGRAD_TESTS_CONFORMANCE_KERNEL_COMPARE_H_

#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/check/compare.h"
#include "kernels/check/loss_run.h"
#include "tests/support/golden.h"

namespace gg::kernel_test {

// What PyTorch computed for the cases of a family, by name.
const std::map<std::string, GoldenCase>& GoldenFamily(const std::string& family);

// A training step, and inference where it differs. kNotFound: no golden case of this name.
absl::StatusOr<std::vector<TensorError>> CompareCase(Device& device, DataType precision,
                                                     DataType input_type, const Case& c);
absl::StatusOr<std::vector<TensorError>> CompareLoss(Device& device, DataType precision,
                                                     const LossCase& c);

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_TESTS_CONFORMANCE_KERNEL_COMPARE_H_
