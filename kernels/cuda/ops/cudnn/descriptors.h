// SPDX-License-Identifier: Apache-2.0
//
// What all calls of cuDNN have in common: descriptors that end with their owner, those of tensors, the factors of a call.
// Thread-safety: values; pure functions. Errors: those of cuDNN (base/errors.h).
#ifndef GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_DESCRIPTORS_H_
#define GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_DESCRIPTORS_H_

#include <cudnn.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <type_traits>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "core/status.h"
#include "kernels/cuda/base/errors.h"
#include "kernels/cuda/base/libraries.h"
#include "kernels/tensor.h"

namespace gg::cuda {

// A call writes alpha * result + beta * what was there. The two are floats for all types that the device has.
inline constexpr float kOne = 1, kZero = 0;

// Of a piece of state or scratch, so that the next one begins as an allocation of CUDA does.
inline size_t Aligned(size_t bytes) {
  return (bytes + 255) / 256 * 256;
}

template <typename Handle>
class Descriptor {
 public:
  using Create = cudnnStatus_t (*)(Handle*);
  using Destroy = cudnnStatus_t (*)(Handle);

  // One that is still to be set.
  static absl::StatusOr<Descriptor> Make(Create create, Destroy destroy) {
    Handle raw = nullptr;
    GG_RETURN_IF_ERROR(StatusOf(create(&raw), "making a descriptor"));
    Descriptor made;
    made.handle_.reset(raw, destroy);
    return made;
  }
  Handle get() const { return handle_.get(); }

 private:
  std::shared_ptr<std::remove_pointer_t<Handle>> handle_;
};

using TensorDescriptor = Descriptor<cudnnTensorDescriptor_t>;

cudnnDataType_t CudnnType(DataType type);
inline cudnnTensorFormat_t CudnnFormat(bool channels_last) {
  return channels_last ? CUDNN_TENSOR_NHWC : CUDNN_TENSOR_NCHW;
}
// Whether a tensor has less than 2^31 elements: cuDNN counts them in an int.
bool FitsCudnn(absl::Span<const int64_t> sizes);
// (N, C, H, W) of a shape of at least two dimensions; H is the product of all between C and the last, and what is missing is 1.
std::array<int64_t, 4> AsImages(absl::Span<const int64_t> shape);
// (N, C, H, W), which fits.
absl::StatusOr<TensorDescriptor> DescribeTensor(const CudnnTable& cudnn, DataType type,
                                                const std::array<int64_t, 4>& sizes,
                                                bool channels_last = false);

}  // namespace gg::cuda

#endif  // GOSSIPGRAD_KERNELS_CUDA_OPS_CUDNN_DESCRIPTORS_H_
