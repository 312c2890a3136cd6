// SPDX-License-Identifier: Apache-2.0
//
// Copies and sums of dense tensors, from and to each type.
#include "core/status.h"
#include "kernels/kernel_checks.h"
#include "kernels/reference/ops/half.h"
#include "kernels/reference/ops/ops.h"

namespace gg::reference {
namespace {

template <typename From, typename To, bool kAdd>
class DenseMove final : public TensorMove {
 public:
  DenseMove(size_t elements, const ForItems& for_items)
      : elements_(elements), for_items_(for_items) {}

  absl::Status Run(Stream&, const void* from, void* to, void*) override {
    const From* x = static_cast<const From*>(from);
    To* y = static_cast<To*>(to);
    for_items_(elements_, 1, [&](size_t begin, size_t end) {
      for (size_t i = begin; i < end; ++i) {
        FromFloat(kAdd ? ToFloat(x[i]) + ToFloat(y[i]) : ToFloat(x[i]), y[i]);
      }
    });
    return absl::OkStatus();
  }

 private:
  const size_t elements_;
  const ForItems for_items_;
};

using MadeMove = absl::StatusOr<std::unique_ptr<TensorMove>>;

template <typename From, bool kAdd>
MadeMove MakeFrom(DataType to, size_t elements, const ForItems& for_items) {
  switch (to) {
    case DataType::kFloat32:
      return std::make_unique<DenseMove<From, float, kAdd>>(elements, for_items);
    case DataType::kBfloat16:
      return std::make_unique<DenseMove<From, Bfloat16, kAdd>>(elements, for_items);
    case DataType::kFloat16:
      return std::make_unique<DenseMove<From, Float16, kAdd>>(elements, for_items);
  }
  return absl::UnimplementedError("a move to an unknown type");
}

template <bool kAdd>
MadeMove Make(const TensorDesc& from, const TensorDesc& to, const ForItems& for_items) {
  GG_RETURN_IF_ERROR(CheckMove(kAdd ? "accumulate" : "reorder", from, to));
  const size_t elements = static_cast<size_t>(model::Elements(from.shape));
  switch (from.type) {
    case DataType::kFloat32:
      return MakeFrom<float, kAdd>(to.type, elements, for_items);
    case DataType::kBfloat16:
      return MakeFrom<Bfloat16, kAdd>(to.type, elements, for_items);
    case DataType::kFloat16:
      return MakeFrom<Float16, kAdd>(to.type, elements, for_items);
  }
  return absl::UnimplementedError("a move from an unknown type");
}

}  // namespace

MadeMove MakeReorder(const TensorDesc& from, const TensorDesc& to, const ForItems& for_items) {
  return Make<false>(from, to, for_items);
}

MadeMove MakeAccumulate(const TensorDesc& from, const TensorDesc& to, const ForItems& for_items) {
  return Make<true>(from, to, for_items);
}

}  // namespace gg::reference
