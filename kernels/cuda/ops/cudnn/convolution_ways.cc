// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/cudnn/convolution_ways.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"
#include "core/status.h"
#include "kernels/cuda/base/errors.h"

namespace gg::cuda {
namespace {

constexpr int kMostAlgorithms =
    16;  // cuDNN has at most 8 of a pass, some with several kinds of arithmetic
// Scratch that a faster way may cost.
constexpr size_t kMostWorkspace = size_t{1} << 30;

absl::Status CheckFits(absl::Span<const int64_t> sizes) {
  if (FitsCudnn(sizes)) return absl::OkStatus();
  return absl::UnimplementedError(absl::StrCat("a tensor of ", absl::StrJoin(sizes, "x"),
                                               " elements; cuDNN takes less than 2^31: use smaller "
                                               "batches"));
}

// fp32 keeps all bits of its factors unless TF32 is asked for.
cudnnMathType_t ArithmeticOf(DataType type, const Choices& choices) {
  if (type != DataType::kFloat32) return CUDNN_TENSOR_OP_MATH;
  return choices.tf32 ? CUDNN_DEFAULT_MATH : CUDNN_FMA_MATH;
}

bool Rounds(cudnnConvolutionFwdAlgo_t algorithm) {
  return algorithm == CUDNN_CONVOLUTION_FWD_ALGO_FFT ||
         algorithm == CUDNN_CONVOLUTION_FWD_ALGO_FFT_TILING ||
         algorithm == CUDNN_CONVOLUTION_FWD_ALGO_WINOGRAD_NONFUSED;
}
bool Rounds(cudnnConvolutionBwdDataAlgo_t algorithm) {
  return algorithm == CUDNN_CONVOLUTION_BWD_DATA_ALGO_FFT ||
         algorithm == CUDNN_CONVOLUTION_BWD_DATA_ALGO_FFT_TILING ||
         algorithm == CUDNN_CONVOLUTION_BWD_DATA_ALGO_WINOGRAD_NONFUSED;
}
bool Rounds(cudnnConvolutionBwdFilterAlgo_t algorithm) {
  return algorithm == CUDNN_CONVOLUTION_BWD_FILTER_ALGO_FFT ||
         algorithm == CUDNN_CONVOLUTION_BWD_FILTER_ALGO_FFT_TILING ||
         algorithm == CUDNN_CONVOLUTION_BWD_FILTER_ALGO_WINOGRAD_NONFUSED;
}

class Finder {
 public:
  Finder(cudnnHandle_t handle, const CudnnTable& cudnn, const Choices& choices,
         const ConvolutionShape& shape)
      : handle_(handle), cudnn_(cudnn), choices_(choices), shape_(shape) {}

  absl::StatusOr<std::shared_ptr<const ConvolutionWays>> Find() const {
    for (const auto& sizes : {shape_.x, shape_.w, shape_.y}) GG_RETURN_IF_ERROR(CheckFits(sizes));
    auto ways = std::make_shared<ConvolutionWays>();
    GG_ASSIGN_OR_RETURN(ways->x, DescribeTensor(cudnn_, shape_.type, shape_.x));
    GG_ASSIGN_OR_RETURN(ways->y, DescribeTensor(cudnn_, shape_.type, shape_.y));
    GG_ASSIGN_OR_RETURN(ways->w, Filter());
    const cudnnMathType_t arithmetic = ArithmeticOf(shape_.type, choices_);
    GG_ASSIGN_OR_RETURN(const auto asked, Convolution(arithmetic));
    const cudnnTensorDescriptor_t x = ways->x.get(), y = ways->y.get();
    const cudnnFilterDescriptor_t w = ways->w.get();
    GG_RETURN_IF_ERROR(Pick<cudnnConvolutionFwdAlgoPerf_t>(
        "forward",
        [&](int most, int* count, auto* found) {
          return choices_.deterministic ? cudnn_.cudnnGetConvolutionForwardAlgorithm_v7(
                                              handle_, x, w, asked.get(), y, most, count, found)
                                        : cudnn_.cudnnFindConvolutionForwardAlgorithm(
                                              handle_, x, w, asked.get(), y, most, count, found);
        },
        ways->forward));
    if (shape_.backward_data) {
      GG_RETURN_IF_ERROR(Pick<cudnnConvolutionBwdDataAlgoPerf_t>(
          "backward to the input",
          [&](int most, int* count, auto* found) {
            return choices_.deterministic ? cudnn_.cudnnGetConvolutionBackwardDataAlgorithm_v7(
                                                handle_, w, y, asked.get(), x, most, count, found)
                                          : cudnn_.cudnnFindConvolutionBackwardDataAlgorithm(
                                                handle_, w, y, asked.get(), x, most, count, found);
          },
          ways->backward_data));
    }
    if (shape_.backward_filter) {
      GG_RETURN_IF_ERROR(Pick<cudnnConvolutionBwdFilterAlgoPerf_t>(
          "backward to the weights",
          [&](int most, int* count, auto* found) {
            return choices_.deterministic ? cudnn_.cudnnGetConvolutionBackwardFilterAlgorithm_v7(
                                                handle_, x, y, asked.get(), w, most, count, found)
                                          : cudnn_.cudnnFindConvolutionBackwardFilterAlgorithm(
                                                handle_, x, y, asked.get(), w, most, count, found);
          },
          ways->backward_filter));
    }
    return ways;
  }

 private:
  absl::StatusOr<Descriptor<cudnnFilterDescriptor_t>> Filter() const {
    GG_ASSIGN_OR_RETURN(auto descriptor, Descriptor<cudnnFilterDescriptor_t>::Make(
                                             cudnn_.cudnnCreateFilterDescriptor,
                                             cudnn_.cudnnDestroyFilterDescriptor));
    GG_CUDA_CALL(cudnn_.cudnnSetFilter4dDescriptor, descriptor.get(), CudnnType(shape_.type),
                 CUDNN_TENSOR_NCHW, static_cast<int>(shape_.w[0]), static_cast<int>(shape_.w[1]),
                 static_cast<int>(shape_.w[2]), static_cast<int>(shape_.w[3]));
    return descriptor;
  }

  absl::StatusOr<Descriptor<cudnnConvolutionDescriptor_t>> Convolution(
      cudnnMathType_t arithmetic) const {
    GG_ASSIGN_OR_RETURN(auto descriptor, Descriptor<cudnnConvolutionDescriptor_t>::Make(
                                             cudnn_.cudnnCreateConvolutionDescriptor,
                                             cudnn_.cudnnDestroyConvolutionDescriptor));
    const cudnnConvolutionDescriptor_t raw = descriptor.get();
    // Cross-correlation is what networks call convolution. Sums are fp32 whatever the type.
    GG_CUDA_CALL(cudnn_.cudnnSetConvolution2dDescriptor, raw, static_cast<int>(shape_.pad[0]),
                 static_cast<int>(shape_.pad[1]), static_cast<int>(shape_.stride[0]),
                 static_cast<int>(shape_.stride[1]), static_cast<int>(shape_.dilation[0]),
                 static_cast<int>(shape_.dilation[1]), CUDNN_CROSS_CORRELATION, CUDNN_DATA_FLOAT);
    GG_CUDA_CALL(cudnn_.cudnnSetConvolutionGroupCount, raw, static_cast<int>(shape_.groups));
    GG_CUDA_CALL(cudnn_.cudnnSetConvolutionMathType, raw, arithmetic);
    return descriptor;
  }

  // cuDNN lists the fastest, or those that it expects to be fastest, first.
  template <typename Found, typename List, typename Algorithm>
  absl::Status Pick(const char* pass, List list, Way<Algorithm>& way) const {
    Found found[kMostAlgorithms];
    int count = 0;
    GG_RETURN_IF_ERROR(StatusOf(list(kMostAlgorithms, &count, found), pass));
    for (const Found& each : absl::MakeConstSpan(found, static_cast<size_t>(count))) {
      if (each.status != CUDNN_STATUS_SUCCESS || each.determinism != CUDNN_DETERMINISTIC) continue;
      if (each.memory > kMostWorkspace) continue;
      const bool full = shape_.type == DataType::kFloat32 && !choices_.tf32;
      if (full && Rounds(each.algo)) continue;
      way.algorithm = each.algo;
      way.workspace_bytes = each.memory;
      GG_ASSIGN_OR_RETURN(way.convolution, Convolution(full ? CUDNN_FMA_MATH : each.mathType));
      return absl::OkStatus();
    }
    return absl::UnimplementedError(
        absl::StrCat("cuDNN has no algorithm ", pass, " for ", shape_.Text(),
                     " that gives the same bits each time: use device onednn"));
  }

  const cudnnHandle_t handle_;
  const CudnnTable& cudnn_;
  const Choices& choices_;
  const ConvolutionShape& shape_;
};

}  // namespace

std::string ConvolutionShape::Text() const {
  return absl::StrCat(ToString(type), " ", absl::StrJoin(x, "x"), " filters ",
                      absl::StrJoin(w, "x"), " pad ", absl::StrJoin(pad, "x"), " stride ",
                      absl::StrJoin(stride, "x"), " dilation ", absl::StrJoin(dilation, "x"),
                      " groups ", groups, backward_data ? " dx" : "", backward_filter ? " dw" : "");
}

absl::StatusOr<std::shared_ptr<const ConvolutionWays>> FindWays(CudaStream& stream,
                                                                const CudnnTable& cudnn,
                                                                const Choices& choices,
                                                                const ConvolutionShape& shape) {
  GG_ASSIGN_OR_RETURN(const cudnnHandle_t handle, stream.cudnn());
  return Finder(handle, cudnn, choices, shape).Find();
}

}  // namespace gg::cuda
