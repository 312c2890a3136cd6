// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/linear.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/onednn/base/sgemm.h"
#include "kernels/onednn/ops/fused.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/packed_weights.h"
#include "kernels/onednn/ops/passes/product_passes.h"
#include "kernels/onednn/ops/program.h"
#include "kernels/onednn/ops/rows/direct_passes.h"
#include "kernels/onednn/ops/tuning/choices.h"

namespace gg::onednn {
namespace {

// kPlain: weights as they lie in the arena, where their type allows. kPacked: as the product prefers. kGemm: plain weights and oneDNN's
// older code for products, which is faster where the result is much larger than the factors (gradients of wide layers). It takes
// working memory with each call. kBlas: OpenBLAS, in fp32. kOwn: base/product.h. kDirect:
// rows/direct_passes.h, for layers over tokens or pixels.
enum class Way { kPlain, kPacked, kGemm, kInnerProduct, kBlas, kOwn, kDirect };
constexpr Way kWays[] = {Way::kPlain, Way::kPacked, Way::kGemm,  Way::kInnerProduct,
                         Way::kBlas,  Way::kOwn,    Way::kDirect};

absl::string_view ImplementationOf(Way way) {
  return way == Way::kGemm ? "gemm:" : "";
}

class LinearBuilder {
 public:
  LinearBuilder(const Environment& environment, const Request& request)
      : env_(environment),
        engine_(environment.context.engine),
        request_(request),
        type_(request.kernel.precision),
        fused_(FusedOf(request.kernel.activation)),
        out_(request.desc.parameters[0].shape[0]),
        in_(request.desc.parameters[0].shape[1]),
        rows_(model::Elements(request.x().shape) / in_),
        bias_(request.desc.parameters.size() > 1),
        x_(DenseDesc({rows_, in_}, type_)),
        y_(DenseDesc({rows_, out_}, type_)),
        b_(DenseDesc({out_}, DataType::kFloat32)),
        dw_(DenseDesc({out_, in_}, DataType::kFloat32)),
        own_(ProductPasses::OfLinear(env_.context, rows_, in_, out_, type_)),
        direct_{&env_.context, rows_, in_, out_} {}

  PreparedKernel Build(const Ways& ways) {
    if (!own_.has_value() && ways.Has(static_cast<size_t>(Way::kOwn))) {
      return absl::UnavailableError("linear: the custom GEMM needs AVX-512");
    }
    if (ways.Has(static_cast<size_t>(Way::kDirect)) &&
        (type_ != DataType::kFloat32 || request_.x().shape.size() < 3)) {
      return absl::UnavailableError("linear: the direct GEMM is for sequences in fp32");
    }
    auto kernel = std::make_unique<ProgramKernel>(env_.context, request_.kernel, request_.desc);
    KernelTraits& traits = kernel->edit_traits();
    traits.inputs = {{.shape = request_.x().shape, .type = type_}};
    traits.outputs = {{.shape = request_.y(), .type = type_}};
    traits.keeps_input[0] = request_.kernel.training;
    traits.keeps_output[0] = request_.kernel.training && fused_ != Fused::kNone;
    if (ways.forward.has_value()) GG_RETURN_IF_ERROR(AddForward(*kernel, kWays[*ways.forward]));
    if (ways.data.has_value() || ways.parameters.has_value()) {
      const Place dy = AddActivationGradient(kernel->backward, env_.context, fused_,
                                             traits.outputs[0], kY, {Place::kOutputGradient, 0});
      if (ways.parameters.has_value()) {
        GG_RETURN_IF_ERROR(AddParameters(*kernel, kWays[*ways.parameters], dy));
      }
      if (ways.data.has_value()) GG_RETURN_IF_ERROR(AddData(*kernel, kWays[*ways.data], dy));
    }
    kernel->Seal();
    return kernel;
  }

 private:
  Desc AnyWeights(const Dims& dims) const {
    return Desc(dims, TypeOf(type_), dnnl::memory::format_tag::any);
  }
  // A matrix read as its transpose.
  static Desc Transposed(int64_t rows, int64_t columns, DataType type) {
    return Desc({columns, rows}, TypeOf(type), Dims{1, columns});
  }

  template <typename Pd>
  absl::Status Note(ProgramKernel& kernel, absl::string_view pass, Way way, const Pd& pd) {
    GG_RETURN_IF_ERROR(RefuseReference(absl::StrCat("linear ", pass), pd.impl_info_str()));
    Note(kernel, pass, way, pd.impl_info_str());
    return absl::OkStatus();
  }
  static void Note(ProgramKernel& kernel, absl::string_view pass, Way way,
                   const char* implementation) {
    std::string& text = kernel.edit_traits().implementation;
    constexpr absl::string_view kNames[] = {"plain product", "packed product", "plain product",
                                            "inner product", "plain product",  "plain product",
                                            "plain product"};
    absl::StrAppend(&text, text.empty() ? "" : "; ", pass, " ", kNames[static_cast<int>(way)], " ",
                    implementation);
  }

  // Of what lies at the places; `result`: as for Program::Add.
  absl::Status AddBlas(ProgramKernel& kernel, Program& program, absl::string_view pass,
                       Program::Loop product, std::optional<Place> result = std::nullopt) {
    if (!HaveSgemm() || type_ != DataType::kFloat32) {
      return absl::UnavailableError("linear: OpenBLAS is not there, or not for this precision");
    }
    Note(kernel, pass, Way::kBlas, "OpenBLAS");
    program.Add(std::move(product), result);
    return absl::OkStatus();
  }

  absl::Status AddForward(ProgramKernel& kernel, Way way) {
    if (way == Way::kDirect) {
      Note(kernel, "forward", way, kDirectName);
      direct_.AddForward(kernel, fused_);
      return absl::OkStatus();
    }
    if (way == Way::kOwn) {
      Note(kernel, "forward", way, kProductName);
      own_->AddForward(kernel, fused_);
      return absl::OkStatus();
    }
    if (way == Way::kBlas) {
      GG_RETURN_IF_ERROR(AddBlas(
          kernel, kernel.forward, "forward",
          [&context = env_.context, rows = rows_, out = out_, in = in_,
           bias = bias_](const KernelMemory& m) {
            float* const y = Find<float>(m, kY);
            if (bias) {
              const float* const b = Find<float>(m, {Place::kParameter, 1});
              for (int64_t r = 0; r < rows; ++r) std::copy_n(b, out, y + r * out);
            }
            Sgemm(context, rows, out, in, {Find<float>(m, kX)},
                  {Find<float>(m, {Place::kParameter, 0}), /*transposed=*/true}, y, /*add=*/bias);
            return absl::OkStatus();
          }));
      AddActivation(kernel.forward, env_.context, fused_, kernel.edit_traits().outputs[0], kY);
      return absl::OkStatus();
    }
    if (way == Way::kInnerProduct) {
      const auto pd = InnerForward(engine_, x_, AnyWeights({out_, in_}), bias_ ? b_ : Desc(), y_,
                                   EndingWith(fused_));
      GG_RETURN_IF_ERROR(Note(kernel, "forward", way, pd));
      std::vector<Argument> arguments = {
          {DNNL_ARG_SRC, x_, kX},
          {DNNL_ARG_WEIGHTS, pd.weights_desc(),
           WeightsIn(pd.weights_desc(), dw_, kernel, kernel.forward)},
          {DNNL_ARG_DST, y_, kY}};
      if (bias_) arguments.push_back({DNNL_ARG_BIAS, b_, {Place::kParameter, 1}});
      kernel.forward.Add(dnnl::inner_product_forward(pd), pd.scratchpad_desc(),
                         std::move(arguments));
      return absl::OkStatus();
    }
    const Desc w = way == Way::kPacked ? AnyWeights({in_, out_}) : Transposed(out_, in_, type_);
    const Desc row = DenseDesc({1, out_}, DataType::kFloat32);
    const Attributes attributes = EndingWith(fused_);
    const auto pd = bias_ ? MatMulBias(engine_, x_, w, row, y_, attributes, ImplementationOf(way))
                          : MatMul(engine_, x_, w, y_, attributes, ImplementationOf(way));
    GG_RETURN_IF_ERROR(Note(kernel, "forward", way, pd));
    const Desc canonical = Transposed(out_, in_, DataType::kFloat32);
    std::vector<Argument> arguments = {
        {DNNL_ARG_SRC, x_, kX},
        {DNNL_ARG_WEIGHTS, pd.weights_desc(),
         WeightsIn(pd.weights_desc(), canonical, kernel, kernel.forward)},
        {DNNL_ARG_DST, y_, kY}};
    if (bias_) arguments.push_back({DNNL_ARG_BIAS, row, {Place::kParameter, 1}});
    kernel.forward.Add(dnnl::matmul(pd), pd.scratchpad_desc(), std::move(arguments));
    return absl::OkStatus();
  }

  absl::Status AddData(ProgramKernel& kernel, Way way, Place dy) {
    if (way == Way::kDirect) {
      Note(kernel, "backward data", way, kDirectName);
      direct_.AddBackwardData(kernel, dy);
      return absl::OkStatus();
    }
    if (way == Way::kOwn) {
      Note(kernel, "backward data", way, kProductName);
      own_->AddBackwardData(kernel, dy);
      return absl::OkStatus();
    }
    if (way == Way::kBlas) {
      return AddBlas(
          kernel, kernel.backward, "backward data",
          [&context = env_.context, rows = rows_, out = out_, in = in_, dy](const KernelMemory& m) {
            Sgemm(context, rows, in, out, {Find<float>(m, dy)},
                  {Find<float>(m, {Place::kParameter, 0})}, Find<float>(m, kDx), /*add=*/false);
            return absl::OkStatus();
          },
          kDx);
    }
    if (way == Way::kInnerProduct) {
      const auto hint =
          InnerForward(engine_, x_, AnyWeights({out_, in_}), Desc(), y_, UserScratchpad());
      const auto pd = InnerBackwardData(engine_, x_, AnyWeights({out_, in_}), y_, hint);
      GG_RETURN_IF_ERROR(Note(kernel, "backward data", way, pd));
      kernel.backward.Add(dnnl::inner_product_backward_data(pd), pd.scratchpad_desc(),
                          {{DNNL_ARG_DIFF_DST, y_, dy},
                           {DNNL_ARG_WEIGHTS, pd.weights_desc(),
                            WeightsIn(pd.weights_desc(), dw_, kernel, kernel.backward, kDx)},
                           {DNNL_ARG_DIFF_SRC, x_, kDx}},
                          kDx);
      return absl::OkStatus();
    }
    const Desc w = way == Way::kPacked ? AnyWeights({out_, in_}) : DenseDesc({out_, in_}, type_);
    const auto pd = MatMul(engine_, y_, w, x_, UserScratchpad(), ImplementationOf(way));
    GG_RETURN_IF_ERROR(Note(kernel, "backward data", way, pd));
    kernel.backward.Add(dnnl::matmul(pd), pd.scratchpad_desc(),
                        {{DNNL_ARG_SRC, y_, dy},
                         {DNNL_ARG_WEIGHTS, pd.weights_desc(),
                          WeightsIn(pd.weights_desc(), dw_, kernel, kernel.backward, kDx)},
                         {DNNL_ARG_DST, x_, kDx}},
                        kDx);
    return absl::OkStatus();
  }

  // Sums of bf16 products are fp32.
  absl::Status AddParameters(ProgramKernel& kernel, Way way, Place dy) {
    if (way == Way::kDirect) {
      Note(kernel, "backward weights", way, kDirectName);
      direct_.AddBackwardParameters(kernel, dy);
      return absl::OkStatus();
    }
    if (way == Way::kOwn) {
      Note(kernel, "backward weights", way, kProductName);
      return own_->AddBackwardParameters(kernel, dy, bias_);
    }
    Program& program = kernel.backward;
    if (way == Way::kInnerProduct) {
      const auto hint =
          InnerForward(engine_, x_, AnyWeights({out_, in_}), Desc(), y_, UserScratchpad());
      const Desc any({out_, in_}, TypeOf(DataType::kFloat32), dnnl::memory::format_tag::any);
      const auto pd = InnerBackwardWeights(engine_, x_, any, bias_ ? b_ : Desc(), y_, hint);
      GG_RETURN_IF_ERROR(Note(kernel, "backward weights", way, pd));
      const Desc inside = pd.diff_weights_desc();
      const bool direct = SameLayout(inside, dw_);
      const Place dw = direct ? kDw : program.Scratch(inside.get_size());
      std::vector<Argument> arguments = {
          {DNNL_ARG_SRC, x_, kX}, {DNNL_ARG_DIFF_DST, y_, dy}, {DNNL_ARG_DIFF_WEIGHTS, inside, dw}};
      if (bias_) arguments.push_back({DNNL_ARG_DIFF_BIAS, b_, kDb});
      program.Add(dnnl::inner_product_backward_weights(pd), pd.scratchpad_desc(),
                  std::move(arguments));
      if (!direct) program.Reorder(inside, dw, dw_, kDw);
      return absl::OkStatus();
    }
    if (way == Way::kPacked) {
      return absl::UnavailableError("linear: neither operand of this product is made of weights");
    }
    if (way == Way::kBlas) {
      GG_RETURN_IF_ERROR(AddBlas(
          kernel, program, "backward weights",
          [&context = env_.context, rows = rows_, out = out_, in = in_, dy](const KernelMemory& m) {
            Sgemm(context, out, in, rows, {Find<float>(m, dy), /*transposed=*/true},
                  {Find<float>(m, kX)}, Find<float>(m, kDw), /*add=*/false);
            return absl::OkStatus();
          }));
    } else {
      const Desc dy_transposed = Transposed(rows_, out_, type_);
      const auto pd =
          MatMul(engine_, dy_transposed, x_, dw_, UserScratchpad(), ImplementationOf(way));
      GG_RETURN_IF_ERROR(Note(kernel, "backward weights", way, pd));
      program.Add(dnnl::matmul(pd), pd.scratchpad_desc(),
                  {{DNNL_ARG_SRC, dy_transposed, dy},
                   {DNNL_ARG_WEIGHTS, x_, kX},
                   {DNNL_ARG_DST, dw_, kDw}});
    }
    if (bias_) AddBiasGradient(kernel, env_.context, rows_, out_, dy);
    return absl::OkStatus();
  }

  const Environment& env_;
  const dnnl::engine& engine_;
  const Request request_;
  const DataType type_;
  const Fused fused_;
  const int64_t out_, in_, rows_;
  const bool bias_;
  const Desc x_, y_, b_, dw_;
  const std::optional<ProductPasses> own_;
  const DirectPasses direct_;
};

PreparedKernel PrepareLinearExactly(const Environment& env, const Request& request) {
  LinearBuilder builder(env, request);
  GG_ASSIGN_OR_RETURN(const Ways ways,
                      FastestWays(env, KeyOf(request.kernel), request, std::size(kWays),
                                  [&](const Ways& some) { return builder.Build(some); }));
  return builder.Build(ways);
}

}  // namespace

PreparedKernel PrepareLinear(const Environment& env, const Request& request, const model::Linear&) {
  return PrepareOrInFloat32(request,
                            [&](const Request& r) { return PrepareLinearExactly(env, r); });
}

}  // namespace gg::onednn
