// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/moves.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/onednn/base/batch_kernels.h"
#include "kernels/onednn/ops/layout.h"
#include "kernels/onednn/ops/passes/loops.h"
#include "kernels/onednn/ops/program.h"

namespace gg::onednn {
namespace {

class ProgramMove final : public TensorMove {
 public:
  explicit ProgramMove(Program program) : program_(std::move(program)) {
    scratch_bytes_ = program_.scratch_bytes();
  }
  absl::Status Run(Stream&, const void* from, void* to, void* scratch) override {
    KernelMemory memory;
    memory.inputs = absl::MakeConstSpan(&from, 1);
    memory.outputs = absl::MakeConstSpan(&to, 1);
    memory.scratch = scratch;
    return program_.Run(memory);
  }

 private:
  Program program_;
};

constexpr Place kFrom{Place::kInput, 0}, kTo{Place::kOutput, 0};

absl::Status CheckShapes(absl::string_view what, const TensorDesc& from, const TensorDesc& to) {
  if (from.shape == to.shape) return model::CheckShape(from.shape, what);
  return absl::InvalidArgumentError(
      absl::StrCat(what, ": from ", from.Text(), " to ", to.Text(), ": the shapes must be equal"));
}

// Between dense and samples innermost, which is a transpose of 16 x 16 floats in registers.
bool Transposes(const TensorDesc& from, const Desc& source, const Desc& destination) {
  const Format a = FormatOf(source), b = FormatOf(destination);
  const bool both = (a == Format::kDense && b == Format::kSamplesInnermost) ||
                    (a == Format::kSamplesInnermost && b == Format::kDense);
  return both && FastestBatchKernels() != nullptr && TypeOf(source) == TypeOf(destination) &&
         from.type == DataType::kFloat32 && from.shape[0] % kLanes == 0;
}

void AddTranspose(const Context& context, const model::Shape& shape, bool to_samples,
                  Program& program) {
  const int64_t groups = shape[0] / kLanes, pixels = model::Elements(shape) / shape[0];
  const BatchKernels& loops = *FastestBatchKernels();
  program.Add([&context, &loops, groups, pixels, to_samples](const KernelMemory& memory) {
    const auto* from = static_cast<const float*>(memory.inputs[0]);
    auto* to = static_cast<float*>(memory.outputs[0]);
    context.ForEach(groups, [&](int64_t group) {
      const int64_t at = group * pixels * kLanes;
      if (to_samples) {
        loops.to_vectors(from + at, pixels, 1, pixels, pixels, pixels, to + at);
      } else {
        loops.from_vectors(from + at, pixels, 1, pixels, pixels, pixels, to + at);
      }
    });
    return absl::OkStatus();
  });
}

}  // namespace

absl::StatusOr<std::unique_ptr<TensorMove>> MakeReorder(const Context& context,
                                                        const TensorDesc& from,
                                                        const TensorDesc& to) {
  GG_RETURN_IF_ERROR(CheckShapes("reorder", from, to));
  Program program(context, "reorder");
  const Desc source = DescOf(from), destination = DescOf(to);
  if (Transposes(from, source, destination)) {
    AddTranspose(context, from.shape, FormatOf(destination) == Format::kSamplesInnermost, program);
  } else if (SameLayout(source, destination)) {
    const auto bytes = static_cast<int64_t>(from.bytes());
    program.Add([&context, bytes](const KernelMemory& memory) {
      Copy(context, bytes, memory.inputs[0], memory.outputs[0]);
      return absl::OkStatus();
    });
  } else {
    program.Reorder(source, kFrom, destination, kTo);
  }
  return std::make_unique<ProgramMove>(std::move(program));
}

absl::StatusOr<std::unique_ptr<TensorMove>> MakeAccumulate(const Context& context,
                                                           const TensorDesc& from,
                                                           const TensorDesc& to) {
  GG_RETURN_IF_ERROR(CheckShapes("accumulate", from, to));
  Program program(context, "accumulate");
  const Place source = program.Wanted(DescOf(from), kFrom, DescOf(to));
  program.Add([&context, source, elements = ElementsOf(to)](const KernelMemory& memory) {
    Add(context, elements, Find(memory, source), memory.outputs[0], memory.outputs[0]);
    return absl::OkStatus();
  });
  return std::make_unique<ProgramMove>(std::move(program));
}

}  // namespace gg::onednn
