// SPDX-License-Identifier: Apache-2.0
//
// A whole device against the reference device, in one precision: every op forward and backward, the
// losses, and in fp32 the vector operations and optimizers.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_KERNELS_CHECK_DEVICE_CHECK_H_
#define GOSSIPGRAD_KERNELS_CHECK_DEVICE_CHECK_H_

#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kernels/device.h"
#include "kernels/tensor.h"

namespace gg::kernel_test {

// Errors are those of error.h.
struct OperatorResult {
  int cases = 0;
  double tolerance = 0;
  double error = 0;   // the largest
  std::string worst;  // the case and tensor that have it
  // One line for each case that is outside the tolerance or could not be run.
  std::vector<std::string> failures;
};

// By kind of operator. `tf32`: the device was made with DeviceOptions::tf32. `starting` gets the
// name of each case before it runs, so that a crash can be traced to it.
std::map<std::string, OperatorResult> CheckDevice(
    Device& device, DataType precision, bool tf32,
    absl::FunctionRef<void(const std::string&)> starting);

}  // namespace gg::kernel_test

#endif  // GOSSIPGRAD_KERNELS_CHECK_DEVICE_CHECK_H_
