// SPDX-License-Identifier: Apache-2.0
//
// What every device checks of ops of graphs (kernels/kernel.h): that a request is possible, and that the memory of a pass is
// what was asked for. Thread-safety: pure functions. Errors: kInvalidArgument, naming the op and the argument with its value
// and the bound.
#ifndef GOSSIPGRAD_KERNELS_KERNEL_CHECKS_H_
#define GOSSIPGRAD_KERNELS_KERNEL_CHECKS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "kernels/kernel.h"
#include "model/op.h"

namespace gg {

// What the op makes of the shapes of the request. A tensor that is added to its output is not one of its inputs.
absl::StatusOr<model::OpDesc> DescribeRequest(const KernelRequest& request);

// Batch normalisation in training: one value per channel has no variance.
absl::Status CheckVariance(const KernelRequest& request);

// Of devices that add no tensor to the output of an op. kUnimplemented.
absl::Status RefuseAddition(const KernelRequest& request);
// Of a request whose activation the device does not compute at once with the op. kUnimplemented.
absl::Status RefuseActivation(const KernelRequest& request);

enum class Pass { kLoad, kForward, kBackward, kInfer };

// All that the pass reads and writes is there: as many tensors as the op has, parameters and buffers of their size, the
// inputs and outputs that Backward keeps, memory where the traits ask for some.
absl::Status CheckMemory(const KernelTraits& traits, const model::OpDesc& desc, Pass pass,
                         const KernelMemory& memory);

// As PrepareLoss and LossKernel::Run promise.
absl::Status CheckLossRequest(const LossRequest& request);
absl::Status CheckTargets(const LossRequest& request, Targets targets);

// Of dense tensors of one shape; `what` is "reorder" or "accumulate".
absl::Status CheckMove(absl::string_view what, const TensorDesc& from, const TensorDesc& to);

// "convolution", or "batch_norm + add + relu" with what is computed at once with it.
std::string RequestName(const KernelRequest& request);

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_KERNEL_CHECKS_H_
