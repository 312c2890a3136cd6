// SPDX-License-Identifier: Apache-2.0
#include "kernels/cuda/ops/moves.h"

#include "core/status.h"
#include "kernels/cuda/base/launch.h"
#include "kernels/cuda/base/stream.h"
#include "kernels/kernel_checks.h"
#include "kernels/reference/ops/half.h"

namespace gg::cuda {

using reference::Bfloat16;
using reference::Float16;
using reference::FromFloat;
using reference::ToFloat;

// The source is a sequence of matrices, each of which is transposed on its way.
struct MoveShape {
  int64_t elements, rows = 1, columns = 1;
};

MoveShape MoveShapeOf(const TensorDesc& from, const TensorDesc& to) {
  const int64_t elements = model::Elements(from.shape);
  if (from.dense() == to.dense()) return {elements};
  const int64_t channels = from.shape[1], pixels = from.shape[2] * from.shape[3];
  return from.dense() ? MoveShape{elements, channels, pixels}
                      : MoveShape{elements, pixels, channels};
}

template <typename From, typename To>
absl::Status Move(cudaStream_t stream, MoveShape shape, bool add, const void* from, void* to) {
  const From* x = static_cast<const From*>(from);
  To* y = static_cast<To*>(to);
  const int64_t rows = shape.rows, columns = shape.columns;
  return ForEach(stream, shape.elements, [=] GG_KERNEL(int64_t i) {
    int64_t source = i;
    if (rows > 1) {
      const int64_t within = i % (rows * columns);
      source += within % rows * columns + within / rows - within;
    }
    const float value = ToFloat(x[source]);
    FromFloat(add ? value + ToFloat(y[i]) : value, y[i]);
  });
}

using MoveFunction = absl::Status (*)(cudaStream_t, MoveShape, bool, const void*, void*);

template <typename From>
MoveFunction FunctionFrom(DataType to) {
  switch (to) {
    case DataType::kBfloat16:
      return Move<From, Bfloat16>;
    case DataType::kFloat16:
      return Move<From, Float16>;
    case DataType::kFloat32:
      break;
  }
  return Move<From, float>;
}

MoveFunction FunctionOf(DataType from, DataType to) {
  switch (from) {
    case DataType::kBfloat16:
      return FunctionFrom<Bfloat16>(to);
    case DataType::kFloat16:
      return FunctionFrom<Float16>(to);
    case DataType::kFloat32:
      break;
  }
  return FunctionFrom<float>(to);
}

class CudaMove final : public TensorMove {
 public:
  CudaMove(const TensorDesc& from, const TensorDesc& to, bool add)
      : shape_(MoveShapeOf(from, to)), add_(add), move_(FunctionOf(from.type, to.type)) {}

  absl::Status Run(Stream& stream, const void* from, void* to, void*) override {
    return move_(Of(stream).raw(), shape_, add_, from, to);
  }

 private:
  const MoveShape shape_;
  const bool add_;
  const MoveFunction move_;
};

absl::StatusOr<std::unique_ptr<TensorMove>> MakeReorder(const TensorDesc& from,
                                                        const TensorDesc& to) {
  GG_RETURN_IF_ERROR(CheckMove("reorder", {from.shape, from.type}, {to.shape, to.type}));
  return std::make_unique<CudaMove>(from, to, false);
}

absl::StatusOr<std::unique_ptr<TensorMove>> MakeAccumulate(const TensorDesc& from,
                                                           const TensorDesc& to) {
  GG_RETURN_IF_ERROR(CheckMove("accumulate", {from.shape, from.type}, {to.shape, to.type}));
  return std::make_unique<CudaMove>(from, to, true);
}

absl::Status Convert(cudaStream_t stream, int64_t n, DataType from_type, const void* from,
                     DataType to_type, void* to) {
  return FunctionOf(from_type, to_type)(stream, {n}, false, from, to);
}

absl::Status Convert(cudaStream_t stream, const TensorDesc& from_desc, const void* from,
                     const TensorDesc& to_desc, void* to) {
  return FunctionOf(from_desc.type, to_desc.type)(stream, MoveShapeOf(from_desc, to_desc), false,
                                                  from, to);
}

}  // namespace gg::cuda
