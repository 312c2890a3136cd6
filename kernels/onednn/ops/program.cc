// SPDX-License-Identifier: Apache-2.0
#include "kernels/onednn/ops/program.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/onednn/ops/layout.h"

namespace gg::onednn {
namespace {

constexpr size_t kAlignment = 64;

size_t RoundUp(size_t bytes) {
  return (bytes + kAlignment - 1) / kAlignment * kAlignment;
}

template <typename T>
void* At(absl::Span<T* const> tensors, size_t i) {
  return i < tensors.size() ? const_cast<void*>(static_cast<const void*>(tensors[i])) : nullptr;
}

void* At(absl::Span<const Flat> vectors, size_t i) {
  return i < vectors.size() ? vectors[i].data() : nullptr;
}

void* At(void* piece, size_t offset) {
  return piece == nullptr ? nullptr : static_cast<char*>(piece) + offset;
}

}  // namespace

// oneDNN takes inputs as pointers to mutable memory as well, and does not write to them.
void* Find(const KernelMemory& memory, Place place) {
  switch (place.region) {
    case Place::kInput:
      return At(memory.inputs, place.at);
    case Place::kOutput:
      return At(memory.outputs, place.at);
    case Place::kParameter:
      return At(memory.parameters, place.at);
    case Place::kBuffer:
      return At(memory.buffers, place.at);
    case Place::kOutputGradient:
      return At(memory.output_gradients, place.at);
    case Place::kInputGradient:
      return At(memory.input_gradients, place.at);
    case Place::kParameterGradient:
      return At(memory.parameter_gradients, place.at);
    case Place::kPacked:
      return At(memory.packed, place.at);
    case Place::kState:
      return At(memory.state, place.at);
    case Place::kScratch:
      return At(memory.scratch, place.at);
  }
  return nullptr;
}

Place Pieces::Add(size_t bytes) {
  const Place place{region_, bytes_};
  bytes_ += RoundUp(bytes);
  return place;
}

void Program::Add(const dnnl::primitive& primitive, const Desc& scratchpad,
                  std::vector<Argument> arguments, std::optional<Place> result) {
  Step step;
  step.primitive = primitive;
  step.result = result;
  const auto bind = [&](int kind, const Desc& desc, Place place, bool pad) {
    step.bound.push_back({dnnl::memory(desc, context_.engine, nullptr), place, pad});
    step.arguments.push_back({kind, step.bound.back().memory.get()});
  };
  for (const Argument& argument : arguments) {
    bind(argument.kind, argument.desc, argument.place, false);
  }
  if (scratchpad.get_size() > 0) {
    bind(DNNL_ARG_SCRATCHPAD, scratchpad, {Place::kScratch}, true);
    pad_bytes_ = std::max(pad_bytes_, RoundUp(scratchpad.get_size()));
  }
  steps_.push_back(std::move(step));
}

void Program::Add(Loop loop, std::optional<Place> result) {
  Step step;
  step.loop = std::move(loop);
  step.result = result;
  steps_.push_back(std::move(step));
}

void Program::AddWithPad(size_t bytes, PadLoop loop, std::optional<Place> result) {
  pad_bytes_ = std::max(pad_bytes_, RoundUp(bytes));
  Step& step = steps_.emplace_back();
  step.pad_loop = std::move(loop);
  step.result = result;
}

void Program::Reorder(const Desc& from, Place source, const Desc& to, Place destination,
                      std::optional<Place> result) {
  const dnnl::reorder::primitive_desc pd(context_.engine, from, context_.engine, to,
                                         UserScratchpad());
  Add(dnnl::reorder(pd), pd.scratchpad_desc(),
      {{DNNL_ARG_FROM, from, source}, {DNNL_ARG_TO, to, destination}}, result);
}

Place Program::Wanted(const Desc& from, Place source, const Desc& to, std::optional<Place> result) {
  if (SameLayout(from, to)) return source;
  const Place destination = Scratch(to.get_size());
  Reorder(from, source, to, destination, result);
  return destination;
}

absl::Status Program::Bind(const KernelMemory& memory, Step& step) {
  for (Bound& bound : step.bound) {
    const Place place = bound.pad ? pad() : bound.place;
    void* const data = Find(memory, place);
    if (data == bound.last && data != nullptr) [[likely]]
      continue;
    if (data == nullptr) {
      return absl::InvalidArgumentError(
          absl::StrCat(name_, ": memory that it needs is missing (region ",
                       static_cast<int>(place.region), ", place ", place.at, ")"));
    }
    if (dnnl_memory_set_data_handle(bound.memory.get(), data) != dnnl_success) {
      return absl::InternalError(absl::StrCat(name_, ": oneDNN refused an operand"));
    }
    bound.last = data;
  }
  return absl::OkStatus();
}

absl::Status Program::Run(const KernelMemory& memory) {
  context_.UseThreads();
  for (Step& step : steps_) {
    if (step.result.has_value() && Find(memory, *step.result) == nullptr) continue;
    if (step.loop) {
      GG_RETURN_IF_ERROR(step.loop(memory));
      continue;
    }
    if (step.pad_loop) {
      step.pad_loop(memory, Find<float>(memory, pad()));
      continue;
    }
    GG_RETURN_IF_ERROR(Bind(memory, step));
    const dnnl_status_t status =
        dnnl_primitive_execute(step.primitive.get(), stream_.get(),
                               static_cast<int>(step.arguments.size()), step.arguments.data());
    if (status != dnnl_success) [[unlikely]] {
      return absl::InternalError(
          absl::StrCat(name_, ": oneDNN: execution failed with status ", static_cast<int>(status)));
    }
  }
  return absl::OkStatus();
}

ProgramKernel::ProgramKernel(const Context& context, const KernelRequest& request,
                             const model::OpDesc& desc)
    : load(context, absl::StrCat(RequestName(request), ".Load")),
      forward(context, absl::StrCat(RequestName(request), ".Forward")),
      backward(context, absl::StrCat(RequestName(request), ".Backward")),
      infer(context, absl::StrCat(RequestName(request), ".Infer")),
      name_(RequestName(request)),
      training_(request.training),
      desc_(desc) {
  traits_.keeps_input.assign(request.inputs.size(), false);
  traits_.keeps_output.assign(desc.outputs.size(), false);
}

void ProgramKernel::Seal() {
  // Load has no scratch of its own.
  load.set_pad({Place::kPacked, packed.bytes()});
  traits_.packed_bytes = packed.bytes() + load.scratch_bytes();
  traits_.state_bytes = state.bytes();
  traits_.forward_scratch_bytes = std::max(forward.scratch_bytes(), infer.scratch_bytes());
  traits_.backward_scratch_bytes = backward.scratch_bytes();
}

absl::Status ProgramKernel::Check(Pass pass, const KernelMemory& memory) const {
  if (!training_ && (pass == Pass::kForward || pass == Pass::kBackward)) {
    return absl::FailedPreconditionError(
        absl::StrCat(name_, ": prepared for inference only, use Infer"));
  }
  absl::Status status = CheckMemory(traits_, desc_, pass, memory);
  if (status.ok()) [[likely]]
    return status;
  return Annotate(status, name_);
}

absl::Status ProgramKernel::Load(Stream&, const KernelMemory& memory) {
  GG_RETURN_IF_ERROR(Check(Pass::kLoad, memory));
  return load.Run(memory);
}

absl::Status ProgramKernel::Forward(Stream&, const KernelMemory& memory) {
  GG_RETURN_IF_ERROR(Check(Pass::kForward, memory));
  return forward.Run(memory);
}

absl::Status ProgramKernel::Infer(Stream&, const KernelMemory& memory) {
  GG_RETURN_IF_ERROR(Check(Pass::kInfer, memory));
  return infer.empty() ? forward.Run(memory) : infer.Run(memory);
}

absl::Status ProgramKernel::Backward(Stream&, const KernelMemory& memory) {
  GG_RETURN_IF_ERROR(Check(Pass::kBackward, memory));
  if (memory.output_gradients[0] != nullptr) [[likely]]
    return backward.Run(memory);
  // Nothing depends on the output: all gradients are zero.
  for (size_t i = 0; i < memory.input_gradients.size(); ++i) {
    if (void* dx = memory.input_gradients[i]) std::memset(dx, 0, traits_.inputs[i].bytes());
  }
  for (const Flat gradient : memory.parameter_gradients) {
    std::fill(gradient.begin(), gradient.end(), 0.0f);
  }
  return absl::OkStatus();
}

}  // namespace gg::onednn
