// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/passes/moving.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kernels/onednn/base/batch_kernels.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/program.h"
#include "kernels/reference/ops/walk.h"

namespace gg::onednn {
namespace {

// Each of `rows` rows of the output is a piece of so many bytes of each input.
struct Rows {
  int64_t rows = 1;
  std::vector<int64_t> pieces;
  int64_t bytes = 0;  // of an output's row
};

// Whether pieces of these tensors lie whole in the output, in this layout.
bool CanConcat(Format format, absl::Span<const TensorDesc> inputs, size_t axis) {
  if (format == Format::kDense) return true;
  if (axis != 1) return false;
  if (format == Format::kSamplesInnermost) return inputs[0].shape[0] % kLanes == 0;
  const int64_t block = ChannelBlock();
  return format == Format::kChannelsLast ||
         (format == Format::kChannelBlocks &&
          std::all_of(inputs.begin(), inputs.end(),
                      [=](const TensorDesc& x) { return x.shape[1] % block == 0; }));
}

Rows RowsOf(Format format, absl::Span<const TensorDesc> inputs, size_t axis, DataType type) {
  const model::Shape& first = inputs[0].shape;
  Rows rows;
  for (size_t d = 0; d < axis; ++d) rows.rows *= first[d];
  if (format == Format::kSamplesInnermost) rows.rows /= kLanes;
  if (format == Format::kChannelsLast) rows.rows = model::Elements(first) / first[1];
  for (const TensorDesc& input : inputs) {
    rows.pieces.push_back(model::Elements(input.shape) / rows.rows *
                          static_cast<int64_t>(SizeOf(type)));
    rows.bytes += rows.pieces.back();
  }
  return rows;
}

// Between the whole and its pieces; pieces[i] may be null where the copy goes that way.
template <bool kIntoPieces, typename Whole, typename Piece>
void CopyRows(const Context& context, const Rows& rows, Whole* whole,
              absl::Span<Piece* const> pieces) {
  context.ForEach(context.threads, [&](int64_t t) {
    const int64_t begin = rows.rows * t / context.threads;
    const int64_t end = rows.rows * (t + 1) / context.threads;
    for (int64_t row = begin; row < end; ++row) {
      auto* at =
          static_cast<std::conditional_t<kIntoPieces, const char, char>*>(whole) + row * rows.bytes;
      for (size_t i = 0; i < pieces.size(); ++i) {
        const int64_t bytes = rows.pieces[i];
        if constexpr (kIntoPieces) {
          if (pieces[i] != nullptr) {
            std::memcpy(static_cast<char*>(pieces[i]) + row * bytes, at,
                        static_cast<size_t>(bytes));
          }
        } else {
          std::memcpy(at, static_cast<const char*>(pieces[i]) + row * bytes,
                      static_cast<size_t>(bytes));
        }
        at += bytes;
      }
    }
  });
}

PreparedKernel Identity(const Environment& env, const Request& request, const TensorDesc& x,
                        const TensorDesc& y) {
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  traits.inputs = {x};
  traits.outputs = {y};
  traits.identity = true;
  traits.forward_in_place = traits.backward_in_place = true;
  traits.implementation = "identity";
  const auto not_called = [](const KernelMemory&) {
    return absl::FailedPreconditionError(
        "is an identity: its output shares memory with its input, there is nothing to run");
  };
  kernel->forward.Add(not_called);
  kernel->backward.Add(not_called);
  kernel->Seal();
  return kernel;
}

}  // namespace

PreparedKernel PrepareIdentity(const Environment& env, const Request& request) {
  const TensorDesc& x = request.x();
  return Identity(env, request, {.shape = x.shape, .type = x.type},
                  {.shape = request.y(), .type = x.type});
}

PreparedKernel PrepareTranspose(const Environment& env, const Request& request,
                                const model::Transpose& op) {
  const model::Shape &x = request.x().shape, &y = request.y();
  const DataType type = request.x().type;
  const std::vector<int64_t>& permutation = op.options.permutation;
  if (x.empty() || x.size() > DNNL_MAX_NDIMS) {
    return absl::UnavailableError("transpose: oneDNN has no tensors of this rank");
  }
  if (permutation == std::vector<int64_t>{0, 3, 1, 2}) {
    return Identity(env, request, {.shape = x, .type = type},
                    TensorOf(DescOf(y, type, Format::kChannelsLast), y, type));
  }
  const reference::Strides dense = reference::DenseStrides(y);
  Dims strides(x.size());
  for (size_t d = 0; d < x.size(); ++d) strides[static_cast<size_t>(permutation[d])] = dense[d];
  return Identity(env, request, TensorOf(Desc(x, TypeOf(type), strides), x, type),
                  {.shape = y, .type = type});
}

PreparedKernel PrepareDropout(const Environment& env, const Request& request,
                              const model::Dropout& op) {
  if (request.kernel.training && op.options.probability > 0) {
    return absl::UnavailableError("dropout: its random stream goes by the dense order of elements");
  }
  return Identity(env, request, request.x(), request.x());
}

PreparedKernel PrepareConcat(const Environment& env, const Request& request,
                             const model::Concat& op) {
  const absl::Span<const TensorDesc> inputs = request.kernel.inputs;
  const int64_t given = op.options.axis;
  const auto axis =
      static_cast<size_t>(given < 0 ? given + static_cast<int64_t>(request.y().size()) : given);
  // The layout that somebody has chosen, where there is one.
  const auto chosen =
      std::find_if(inputs.begin(), inputs.end(), [](const TensorDesc& x) { return !x.dense(); });
  const TensorDesc& like = chosen == inputs.end() ? inputs[0] : *chosen;
  Format format = FormatOf(DescOf(like));
  if (!CanConcat(format, inputs, axis)) format = Format::kDense;
  auto kernel = std::make_unique<ProgramKernel>(env.context, request.kernel, request.desc);
  KernelTraits& traits = kernel->edit_traits();
  const auto tensor = [&](const model::Shape& shape) {
    return TensorOf(DescOf(shape, like.type, format), shape, like.type);
  };
  for (const TensorDesc& input : inputs) traits.inputs.push_back(tensor(input.shape));
  traits.outputs = {tensor(request.y())};
  traits.implementation = "copies";
  const Context& context = env.context;
  const Rows rows = RowsOf(format, inputs, axis, like.type);
  kernel->forward.Add([&context, rows](const KernelMemory& m) {
    CopyRows<false>(context, rows, m.outputs[0], m.inputs);
    return absl::OkStatus();
  });
  kernel->backward.Add([&context, rows](const KernelMemory& m) {
    CopyRows<true>(context, rows, m.output_gradients[0], m.input_gradients);
    return absl::OkStatus();
  });
  kernel->Seal();
  return kernel;
}

}  // namespace gg::onednn
