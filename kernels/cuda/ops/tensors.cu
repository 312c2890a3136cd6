// SPDX-License-Identifier: Apache-2.0
//
// Values that do not come from the input: rows of an embedding, parameters, constants.
#include "model/ops/tensors.h"

#include <bit>
#include <cmath>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/base/memory.h"
#include "kernels/cuda/ops/factories.h"
#include "kernels/cuda/ops/moves.h"

namespace gg::cuda {

// Written so that NaN is none.
GG_HOST_DEVICE inline bool IsRow(float number, int64_t count) {
  return number >= 0 && number < static_cast<float>(count) && number == std::floor(number);
}

// An element that is no row, for the host: its place plus one above, its bits below. One word, so that no thread sees half
// of another's. Zero: there is none.
GG_HOST_DEVICE inline uint64_t Finding(int64_t element, float number) {
  return static_cast<uint64_t>(element + 1) << 32 | std::bit_cast<uint32_t>(number);
}

template <typename T>
absl::Status TakeRows(cudaStream_t stream, int64_t inputs, int64_t count, int64_t width,
                      const float* x, const float* weight, volatile uint64_t* finding, T* y) {
  return ForEach(stream, inputs * width, [=] GG_KERNEL(int64_t i) {
    const int64_t element = i / width;
    const float number = x[element];
    const bool is_row = IsRow(number, count);
    if (!is_row) *finding = Finding(element, number);
    FromFloat(is_row ? weight[static_cast<int64_t>(number) * width + i % width] : 0.0f, y[i]);
  });
}

// next_i is the next element that has the same number, or -1; first_i is whether none before it has.
inline absl::Status LinkEqualNumbers(cudaStream_t stream, int64_t inputs, const float* x,
                                     int32_t* next, int32_t* first) {
  return ForEach(stream, inputs, [=] GG_KERNEL(int64_t i) {
    int64_t after = i + 1, before = i - 1;
    while (after < inputs && x[after] != x[i]) ++after;
    while (before >= 0 && x[before] != x[i]) --before;
    next[i] = after < inputs ? static_cast<int32_t>(after) : -1;
    first[i] = before < 0;
  });
}

// Rows of dw that are used; the others are zero already. The order of the additions is that of the elements.
template <typename T>
absl::Status AddRows(cudaStream_t stream, int64_t inputs, int64_t count, int64_t width,
                     const float* x, const T* dy, const int32_t* next, const int32_t* first,
                     float* dw) {
  return ForEach(stream, inputs * width, [=] GG_KERNEL(int64_t i) {
    const int64_t element = i / width, column = i % width;
    if (first[element] == 0 || !IsRow(x[element], count)) return;
    float sum = 0;
    for (int64_t at = element; at >= 0; at = next[at]) sum += ToFloat(dy[at * width + column]);
    dw[static_cast<int64_t>(x[element]) * width + column] = sum;
  });
}

template <typename T>
class EmbeddingKernel final : public CudaKernel {
 public:
  EmbeddingKernel(const CudaRequest& made_from, const std::shared_ptr<Buffer>& finding)
      : CudaKernel(made_from),
        options_(As<model::Embedding>(made_from).options),
        finding_(finding),
        check_(std::make_shared<const Findings::Check>(
            [finding, count = options_.count] { return Report(*finding, count); })) {
    traits_.inputs[0].type =
        DataType::kFloat32;  // numbers of rows, which low precision would round
    KeepInput(0);
    if (training()) traits_.backward_scratch_bytes = 2 * inputs() * sizeof(int32_t);
    shared()->findings.Add(check_);
  }

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    return TakeRows(stream.raw(), input_elements(), options_.count, options_.width, Input<float>(m),
                    m.parameters[0].data(), static_cast<volatile uint64_t*>(finding_->data()),
                    Output<T>(m));
  }

  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    const Flat dw = m.parameter_gradients[0];
    int32_t *next = static_cast<int32_t*>(m.scratch), *first = next + inputs();
    GG_RETURN_IF_ERROR(Zero(stream, dw.data(), dw.size() * sizeof(float)));
    GG_RETURN_IF_ERROR(
        LinkEqualNumbers(stream.raw(), input_elements(), Input<float>(m), next, first));
    GG_RETURN_IF_ERROR(AddRows(stream.raw(), input_elements(), options_.count, options_.width,
                               Input<float>(m), OutputGradient<T>(m), next, first, dw.data()));
    if (options_.padding_row >= 0) {
      GG_RETURN_IF_ERROR(Zero(stream, dw.data() + options_.padding_row * options_.width,
                              static_cast<size_t>(options_.width) * sizeof(float)));
    }
    // A number of a row is no quantity.
    float* dx = InputGradient<float>(m);
    return dx == nullptr ? absl::OkStatus() : Zero(stream, dx, traits_.inputs[0].bytes());
  }

 private:
  size_t inputs() const { return static_cast<size_t>(input_elements()); }

  // Once: the next step begins without it.
  static absl::Status Report(Buffer& finding, int64_t count) {
    volatile uint64_t* const word = static_cast<volatile uint64_t*>(finding.data());
    const uint64_t found = *word;
    if (found == 0) return absl::OkStatus();
    *word = 0;
    return absl::InvalidArgumentError(
        absl::StrCat("embedding: element ", (found >> 32) - 1, " of its input is ",
                     std::bit_cast<float>(static_cast<uint32_t>(found)),
                     ", must be a whole number in 0 .. ", count - 1, ": check the data"));
  }

  const model::EmbeddingOptions options_;
  const std::shared_ptr<Buffer> finding_;  // pinned: the host reads it after it has waited
  const std::shared_ptr<const Findings::Check> check_;
};

template <typename T>
class ParameterKernel final : public CudaKernel {
 public:
  explicit ParameterKernel(const CudaRequest& made_from) : CudaKernel(made_from) {}

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    return Convert(stream.raw(), output_elements(), DataType::kFloat32, m.parameters[0].data(),
                   kTypeOf<T>, Output<T>(m));
  }
  absl::Status Differentiate(CudaStream& stream, const KernelMemory& m) override {
    return Convert(stream.raw(), output_elements(), kTypeOf<T>, OutputGradient<T>(m),
                   DataType::kFloat32, m.parameter_gradients[0].data());
  }
};

template <typename T>
class ConstantKernel final : public CudaKernel {
 public:
  ConstantKernel(const CudaRequest& made_from, const std::shared_ptr<Buffer>& values)
      : CudaKernel(made_from), values_(values) {}

 protected:
  absl::Status Compute(CudaStream& stream, const KernelMemory& m, Pass) override {
    return Convert(stream.raw(), output_elements(), DataType::kFloat32, values_->data(), kTypeOf<T>,
                   Output<T>(m));
  }
  absl::Status Differentiate(CudaStream&, const KernelMemory&) override { return absl::OkStatus(); }

 private:
  const std::shared_ptr<Buffer> values_;  // on the GPU
};

MadeKernel MakeEmbedding(const CudaRequest& made_from) {
  const int64_t inputs = model::Elements(made_from.request.inputs[0].shape);
  if (inputs > std::numeric_limits<int32_t>::max()) {
    return absl::UnimplementedError(absl::StrCat("embedding: an input of ", inputs,
                                                 " elements; device cuda takes less than 2^31"));
  }
  GG_ASSIGN_OR_RETURN(auto finding,
                      AllocatePinned(made_from.shared->libraries->runtime, sizeof(uint64_t)));
  return Made<EmbeddingKernel>(made_from, std::shared_ptr<Buffer>(std::move(finding)));
}

MadeKernel MakeParameter(const CudaRequest& made_from) {
  return Made<ParameterKernel>(made_from);
}

MadeKernel MakeConstant(const CudaRequest& made_from) {
  const std::vector<float>& values = As<model::Constant>(made_from).options.values;
  const RuntimeTable& runtime = made_from.shared->libraries->runtime;
  const size_t bytes = values.size() * sizeof(float);
  GG_ASSIGN_OR_RETURN(auto buffer, AllocateOnGpu(runtime, bytes));
  GG_CUDA_CALL(runtime.cudaMemcpyAsync, buffer->data(), values.data(), bytes, cudaMemcpyDefault,
               nullptr);
  GG_CUDA_CALL(runtime.cudaStreamSynchronize, nullptr);
  return Made<ConstantKernel>(made_from, std::shared_ptr<Buffer>(std::move(buffer)));
}

}  // namespace gg::cuda
