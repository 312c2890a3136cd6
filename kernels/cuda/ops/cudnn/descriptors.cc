// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/cudnn/descriptors.h"

#include <limits>

#include "model/op.h"

namespace gg::cuda {

cudnnDataType_t CudnnType(DataType type) {
  switch (type) {
    case DataType::kBfloat16:
      return CUDNN_DATA_BFLOAT16;
    case DataType::kFloat16:
      return CUDNN_DATA_HALF;
    case DataType::kFloat32:
      break;
  }
  return CUDNN_DATA_FLOAT;
}

bool FitsCudnn(absl::Span<const int64_t> sizes) {
  int64_t elements = 1;
  for (const int64_t size : sizes) elements = model::CappedProduct(elements, size);
  return elements <= std::numeric_limits<int32_t>::max();
}

std::array<int64_t, 4> AsImages(absl::Span<const int64_t> shape) {
  std::array<int64_t, 4> sizes = {shape[0], shape[1], 1, 1};
  for (size_t d = 2; d < shape.size(); ++d) sizes[d + 1 < shape.size() ? 2 : 3] *= shape[d];
  return sizes;
}

absl::StatusOr<TensorDescriptor> DescribeTensor(const CudnnTable& cudnn, DataType type,
                                                const std::array<int64_t, 4>& sizes,
                                                bool channels_last) {
  GG_ASSIGN_OR_RETURN(auto tensor, TensorDescriptor::Make(cudnn.cudnnCreateTensorDescriptor,
                                                          cudnn.cudnnDestroyTensorDescriptor));
  GG_CUDA_CALL(cudnn.cudnnSetTensor4dDescriptor, tensor.get(), CudnnFormat(channels_last),
               CudnnType(type), static_cast<int>(sizes[0]), static_cast<int>(sizes[1]),
               static_cast<int>(sizes[2]), static_cast<int>(sizes[3]));
  return tensor;
}

}  // namespace gg::cuda
