// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/factories.h"

namespace gg::cuda {
namespace {

// Dense values keep their order when their shape changes.
class IdentityKernel final : public CudaKernel {
 public:
  explicit IdentityKernel(const CudaRequest& made_from) : CudaKernel(made_from) {
    traits_.identity = true;
    traits_.forward_in_place = traits_.backward_in_place = true;
  }
  IdentityKernel(const CudaRequest& made_from, const TensorDesc& from, const TensorDesc& to)
      : IdentityKernel(made_from) {
    traits_.inputs = {from};
    traits_.outputs = {to};
  }

 protected:
  absl::Status Compute(CudaStream&, const KernelMemory&, Pass) override { return NotCalled(); }
  absl::Status Differentiate(CudaStream&, const KernelMemory&) override { return NotCalled(); }

 private:
  static absl::Status NotCalled() {
    return absl::FailedPreconditionError(
        "is an identity: its output shares memory with its input, there is nothing to run");
  }
};

}  // namespace

MadeKernel MakeIdentity(const CudaRequest& made_from) {
  return std::make_unique<IdentityKernel>(made_from);
}

MadeKernel MakeIdentityBetween(const CudaRequest& made_from, const TensorDesc& from,
                               const TensorDesc& to) {
  return std::make_unique<IdentityKernel>(made_from, from, to);
}

}  // namespace gg::cuda
