// SPDX-License-Identifier: Apache-2.0
//
// Products of two values, and values that do not come from the input.
#include "model/ops/tensors.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "kernels/reference/ops/factories.h"
#include "kernels/reference/ops/products.h"
#include "kernels/reference/ops/walk.h"

namespace gg::reference {
namespace {

// y = a b with a (rows, terms) and b (terms, columns) as they are after their transposition; da = dy b^T, db = a^T dy, summed
// over the products that a broadcast matrix takes part in.
class MatMulKernel final : public DenseKernel {
 public:
  explicit MatMulKernel(const DenseRequest& made_from)
      : DenseKernel(made_from),
        options_(As<model::MatMul>(made_from).options),
        rows_(*(output_shape().end() - 2)),
        columns_(output_shape().back()),
        terms_(options_.transpose_a ? *(input_shape(0).end() - 2) : input_shape(0).back()),
        walk_(Batch(output_shape()),
              {BroadcastStrides(Batch(input_shape(0)), Batch(output_shape())),
               BroadcastStrides(Batch(input_shape(1)), Batch(output_shape())),
               DenseStrides(Batch(output_shape()))}) {
    if (wants(0)) KeepInput(1);
    if (wants(1)) KeepInput(0);
  }

 protected:
  absl::Status Compute(const KernelMemory& m, Pass) override {
    std::fill_n(Output(m), output_floats(), 0.0f);
    walk_.ForEach([&](const auto& at) {
      AddProduct(rows_, terms_, columns_, A(Input(m, 0), at[0]), B(Input(m, 1), at[1]),
                 Output(m) + at[2] * rows_ * columns_, columns_);
    });
    return absl::OkStatus();
  }

  absl::Status Differentiate(const KernelMemory& m) override {
    float *da = InputGradient(m, 0), *db = InputGradient(m, 1);
    if (da != nullptr) std::fill_n(da, input_floats(0), 0.0f);
    if (db != nullptr) std::fill_n(db, input_floats(1), 0.0f);
    walk_.ForEach([&](const auto& at) {
      const Matrix dy = Rows(OutputGradient(m) + at[2] * rows_ * columns_, columns_);
      if (da != nullptr) AddGradientOfA(dy, B(Input(m, 1), at[1]), da + at[0] * rows_ * terms_);
      if (db != nullptr) AddGradientOfB(dy, A(Input(m, 0), at[0]), db + at[1] * terms_ * columns_);
    });
    return absl::OkStatus();
  }

 private:
  static model::Shape Batch(const model::Shape& shape) {
    return model::Shape(shape.begin(), shape.end() - 2);
  }
  Matrix A(const float* a, int64_t index) const {
    a += index * rows_ * terms_;
    return options_.transpose_a ? Transposed(Rows(a, rows_)) : Rows(a, terms_);
  }
  Matrix B(const float* b, int64_t index) const {
    b += index * terms_ * columns_;
    return options_.transpose_b ? Transposed(Rows(b, terms_)) : Rows(b, columns_);
  }
  void AddGradientOfA(const Matrix& dy, const Matrix& b, float* da) const {
    if (options_.transpose_a) {
      AddProduct(terms_, columns_, rows_, b, Transposed(dy), da, rows_);
    } else {
      AddProduct(rows_, columns_, terms_, dy, Transposed(b), da, terms_);
    }
  }
  void AddGradientOfB(const Matrix& dy, const Matrix& a, float* db) const {
    if (options_.transpose_b) {
      AddProduct(columns_, rows_, terms_, Transposed(dy), a, db, terms_);
    } else {
      AddProduct(terms_, rows_, columns_, Transposed(a), dy, db, columns_);
    }
  }

  const model::MatMulOptions options_;
  const int64_t rows_, columns_, terms_;
  const Walk<3> walk_;  // numbers of the matrices: a, b, output
};

class EmbeddingKernel final : public DenseKernel {
 public:
  explicit EmbeddingKernel(const DenseRequest& made_from)
      : DenseKernel(made_from), options_(As<model::Embedding>(made_from).options) {
    KeepInput(0);
  }

 protected:
  absl::Status Compute(const KernelMemory& m, Pass) override {
    const float* x = Input(m);
    for (size_t i = 0; i < input_floats(); ++i) {
      // Written so that NaN is refused.
      if (!(x[i] >= 0 && x[i] < static_cast<float>(options_.count)) || x[i] != std::floor(x[i])) {
        return absl::InvalidArgumentError(absl::StrCat("element ", i, " of its input is ", x[i],
                                                       ", must be a whole number in 0 .. ",
                                                       options_.count - 1, ": check the data"));
      }
      std::copy_n(Row(m.parameters[0].data(), x[i]), options_.width, Output(m) + i * width());
    }
    return absl::OkStatus();
  }

  absl::Status Differentiate(const KernelMemory& m) override {
    const float* x = Input(m);
    const Flat dw = m.parameter_gradients[0];
    std::fill(dw.begin(), dw.end(), 0.0f);
    for (size_t i = 0; i < input_floats(); ++i) {
      if (static_cast<int64_t>(x[i]) == options_.padding_row) continue;
      float* row = Row(dw.data(), x[i]);
      const float* dy = OutputGradient(m) + i * width();
      for (size_t j = 0; j < width(); ++j) row[j] += dy[j];
    }
    // A number of a row is no quantity.
    if (float* dx = InputGradient(m)) std::fill_n(dx, input_floats(), 0.0f);
    return absl::OkStatus();
  }

 private:
  size_t width() const { return static_cast<size_t>(options_.width); }
  template <typename Float>
  Float* Row(Float* weight, float number) const {
    return weight + static_cast<int64_t>(number) * options_.width;
  }

  const model::EmbeddingOptions options_;
};

class ParameterKernel final : public DenseKernel {
 public:
  explicit ParameterKernel(const DenseRequest& made_from) : DenseKernel(made_from) {}

 protected:
  absl::Status Compute(const KernelMemory& m, Pass) override {
    std::copy_n(m.parameters[0].data(), output_floats(), Output(m));
    return absl::OkStatus();
  }
  absl::Status Differentiate(const KernelMemory& m) override {
    std::copy_n(OutputGradient(m), output_floats(), m.parameter_gradients[0].data());
    return absl::OkStatus();
  }
};

class ConstantKernel final : public DenseKernel {
 public:
  explicit ConstantKernel(const DenseRequest& made_from)
      : DenseKernel(made_from), values_(As<model::Constant>(made_from).options.values) {}

 protected:
  absl::Status Compute(const KernelMemory& m, Pass) override {
    std::copy(values_.begin(), values_.end(), Output(m));
    return absl::OkStatus();
  }
  absl::Status Differentiate(const KernelMemory&) override { return absl::OkStatus(); }

 private:
  const std::vector<float>& values_;  // the op's, which outlives the kernel
};

}  // namespace

MadeKernel MakeMatMul(const DenseRequest& made_from) {
  return std::make_unique<MatMulKernel>(made_from);
}

MadeKernel MakeEmbedding(const DenseRequest& made_from) {
  return std::make_unique<EmbeddingKernel>(made_from);
}

MadeKernel MakeParameter(const DenseRequest& made_from) {
  return std::make_unique<ParameterKernel>(made_from);
}

MadeKernel MakeConstant(const DenseRequest& made_from) {
  return std::make_unique<ConstantKernel>(made_from);
}

}  // namespace gg::reference
