// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/rows/attention.h"

#include <algorithm>
#include <memory>

#include "kernels/onednn/base/direct_loops.h"
#include "kernels/onednn/base/sizes.h"
#include "kernels/onednn/ops/program.h"
#include "kernels/onednn/ops/rows/row_loops.h"

namespace gg::onednn {
namespace {

class AttentionHeads {
 public:
  AttentionHeads(const Context& context, const model::AttentionOptions& options)
      : context_(context),
        o_(options),
        heads_(static_cast<int64_t>(o_.q.offsets.size())),
        stride_(RoundUp(o_.q.rows, 16)),
        scores_{0, o_.k.rows * stride_, stride_},
        packed_floats_(std::max(
            stride_,
            DirectGemmFloats(std::max({o_.q.rows, o_.k.columns, o_.v.columns}),
                             std::max({o_.q.rows, o_.k.rows, o_.k.columns, o_.v.columns})))) {
    context.TakeThreadMemory();
  }

  size_t state_bytes() const { return static_cast<size_t>(heads_ * scores_.end) * sizeof(float); }
  size_t scratch_bytes() const {
    return static_cast<size_t>(context_.threads * (packed_floats_ + scores_.end)) * sizeof(float);
  }

  // `state`: null at inference.
  void Forward(const KernelMemory& m, float* state, float* pad) const {
    ForHeads(pad, [&](int64_t head, float* packed, float* scores) {
      const auto input = [&](const View& view) { return At(view, m.inputs[view.input], head); };
      const Matrix p = NewScores(state == nullptr ? scores : state + head * scores_.end);
      Multiply(input(o_.k), Transposed(input(o_.q)), p, packed);
      rows::Softmax(scores_, o_.scale, p.data, packed);
      Multiply(Transposed(p), input(o_.v), At(o_.y, m.outputs[0], head), packed);
    });
  }

  void Backward(const KernelMemory& m, float* state, float* pad) const {
    ForHeads(pad, [&](int64_t head, float* packed, float* scores) {
      const auto input = [&](const View& view) { return At(view, m.inputs[view.input], head); };
      const auto write = [&](const View& view, const Matrix& a, const Matrix& b) {
        const void* gradient = m.input_gradients[view.input];
        if (gradient != nullptr) Multiply(a, b, At(view, gradient, head), packed);
      };
      const Matrix p = Scores(state + head * scores_.end), ds = NewScores(scores);
      const Matrix dy = At(o_.y, m.output_gradients[0], head);
      write(o_.v, p, dy);
      Multiply(input(o_.v), Transposed(dy), ds, packed);
      rows::SoftmaxBackward(scores_, o_.scale, p.data, ds.data, packed);
      write(o_.q, Transposed(ds), input(o_.k));
      write(o_.k, ds, input(o_.q));
    });
  }

 private:
  using View = model::AttentionOptions::View;
  struct Matrix {
    float* data;
    int64_t rows, columns, stride;
    bool transposed = false;
  };

  // Only results are written through it.
  static Matrix At(const View& view, const void* tensor, int64_t head) {
    return {
        static_cast<float*>(const_cast<void*>(tensor)) + view.offsets[static_cast<size_t>(head)],
        view.rows, view.columns, view.stride};
  }
  Matrix Scores(float* data) const { return {data, o_.k.rows, o_.q.rows, stride_}; }
  // With zeros in the columns that fill up the last vector.
  Matrix NewScores(float* data) const {
    for (float* row = data; row < data + scores_.end; row += stride_) {
      std::fill(row + o_.q.rows, row + stride_, 0.0f);
    }
    return Scores(data);
  }
  static Matrix Transposed(const Matrix& m) { return {m.data, m.columns, m.rows, m.stride, true}; }

  static void Multiply(const Matrix& a, const Matrix& b, const Matrix& c, float* packed) {
    AllDirectLoops().front().gemm({.rows = c.rows,
                                   .columns = c.columns,
                                   .terms = a.columns,
                                   .a = {a.data, a.stride, a.transposed},
                                   .b = {b.data, b.stride, b.transposed},
                                   .c = c.data,
                                   .c_stride = c.stride},
                                  packed);
  }

  // fn(head, scratch of a GEMM, scratch for scores)
  template <typename Fn>
  void ForHeads(float* pad, const Fn& fn) const {
    const int64_t floats = packed_floats_ + scores_.end;
    context_.ForEach(context_.threads, [&](int64_t t) {
      float* const own = ThreadMemory(floats, pad + t * floats);
      const Range heads = Range{0, heads_}.Part(t, context_.threads);
      for (int64_t head = heads.begin; head < heads.end; ++head) {
        fn(head, own, own + packed_floats_);
      }
    });
  }

  const Context& context_;
  const model::AttentionOptions& o_;  // the op's, which outlives the kernel
  const int64_t heads_, stride_;
  // Of one head. A query has a column, so that softmax needs no sums within a vector.
  const rows::Span scores_;
  const int64_t packed_floats_;  // for a GEMM, or a row of scores
};

}  // namespace

PreparedKernel PrepareAttention(const Environment& env, const Request& request,
                                const model::Attention& op) {
  const KernelRequest& asked = request.kernel;
  if (asked.precision != DataType::kFloat32 ||
      static_cast<int64_t>(op.options.q.offsets.size()) < env.context.threads) {
    return absl::UnavailableError("attention: needs fp32, and a head for each thread");
  }
  auto kernel = std::make_unique<ProgramKernel>(env.context, asked, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  for (const TensorDesc& input : asked.inputs) traits.inputs.push_back(Canonical(input));
  traits.outputs = {{.shape = request.y()}};
  traits.keeps_input.assign(asked.inputs.size(), asked.training);
  traits.implementation = "attention by head";
  const AttentionHeads heads(env.context, op.options);
  (asked.training ? kernel->infer : kernel->forward)
      .AddWithPad(heads.scratch_bytes(),
                  [=](const KernelMemory& m, float* pad) { heads.Forward(m, nullptr, pad); });
  if (asked.training) {
    const Place state = kernel->state.Add(heads.state_bytes());
    kernel->forward.AddWithPad(heads.scratch_bytes(), [=](const KernelMemory& m, float* pad) {
      heads.Forward(m, Find<float>(m, state), pad);
    });
    kernel->backward.AddWithPad(heads.scratch_bytes(), [=](const KernelMemory& m, float* pad) {
      heads.Backward(m, Find<float>(m, state), pad);
    });
  }
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
