// SPDX-License-Identifier: Apache-2.0
//
// The part of a kernel that is the same on every device: memory is checked before each pass, errors get the op's name, a
// pass that was not prepared is refused, and an output gradient that is null makes gradients of zero.
// Thread-safety: see kernels/kernel.h.
#ifndef GOSSIPGRAD_KERNELS_CHECKED_KERNEL_H_
#define GOSSIPGRAD_KERNELS_CHECKED_KERNEL_H_

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"
#include "kernels/kernel.h"
#include "kernels/kernel_checks.h"
#include "model/op.h"

namespace gg {

class CheckedKernel : public Kernel {
 public:
  absl::Status Forward(Stream& stream, const KernelMemory& memory) final;
  absl::Status Backward(Stream& stream, const KernelMemory& memory) final;
  absl::Status Infer(Stream& stream, const KernelMemory& memory) final;

 protected:
  // Copies both. Traits: dense fp32, keeps nothing, needs nothing, not in place.
  CheckedKernel(const KernelRequest& request, const model::OpDesc& desc);

  // `pass` is kForward or kInfer. Memory has been checked.
  virtual absl::Status ComputeOn(Stream& stream, const KernelMemory& memory, Pass pass) = 0;
  // Writes all gradients that are wanted. The output's gradient is there.
  virtual absl::Status DifferentiateOn(Stream& stream, const KernelMemory& memory) = 0;
  // The gradients that are wanted, where the output's is none.
  virtual absl::Status ZeroGradientsOn(Stream& stream, const KernelMemory& memory) = 0;
  // For Load of derived kernels, which has no pass of its own here.
  absl::Status CheckLoad(const KernelMemory& memory) const;

  bool training() const { return request_.training; }
  bool wants(size_t input) const {
    return request_.wants_gradient.empty() || request_.wants_gradient[input];
  }
  const KernelRequest& request() const { return request_; }
  const model::Shape& input_shape(size_t i = 0) const { return request_.inputs[i].shape; }
  const model::Shape& output_shape() const { return desc_.outputs[0]; }
  int64_t input_elements(size_t i = 0) const { return model::Elements(input_shape(i)); }
  int64_t output_elements() const { return model::Elements(output_shape()); }

  // Backward will read input i, or the output; only while training. Where input 0 is kept, the forward pass is not in place.
  void KeepInput(size_t i);
  void KeepOutput();

 private:
  absl::Status Check(Pass pass, const char* name, const KernelMemory& memory) const;

  const KernelRequest request_;
  const model::OpDesc desc_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_KERNELS_CHECKED_KERNEL_H_
