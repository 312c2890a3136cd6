// SPDX-License-Identifier: Apache-2.0
#include "kernels/check/kernel_run.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/memory/memory.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"

namespace gg::kernel_test {
namespace {

constexpr size_t kGuard = 64;  // bytes before and behind each piece
constexpr uint8_t kGuardByte = 0xA5;

bool SameBits(const Tensor& a, const Tensor& b) {
  return a.size() == b.size() &&
         (a.empty() || std::memcmp(a.data(), b.data(), a.size() * sizeof(float)) == 0);
}

bool SameBits(const std::vector<Tensor>& a, const std::vector<Tensor>& b) {
  if (a.size() != b.size()) return false;
  for (size_t i = 0; i < a.size(); ++i) {
    if (!SameBits(a[i], b[i])) return false;
  }
  return true;
}

}  // namespace

absl::Status RunMove(Device& device, Stream& stream, TensorMove& move, const TensorDesc& from,
                     const void* x, const TensorDesc& to, void* y) {
  GG_ASSIGN_OR_RETURN(auto source, device.AllocateShared(from.bytes()));
  GG_ASSIGN_OR_RETURN(auto target, device.AllocateShared(to.bytes()));
  GG_ASSIGN_OR_RETURN(auto scratch, device.AllocateShared(move.scratch_bytes()));
  std::memcpy(source->data(), x, from.bytes());
  std::memcpy(target->data(), y, to.bytes());
  GG_RETURN_IF_ERROR(move.Run(stream, source->data(), target->data(), scratch->data()));
  GG_RETURN_IF_ERROR(stream.Synchronize());
  std::memcpy(y, target->data(), to.bytes());
  return absl::OkStatus();
}

bool StepResult::operator==(const StepResult& other) const {
  return SameBits(output, other.output) && SameBits(buffers, other.buffers) &&
         SameBits(input_gradients, other.input_gradients) &&
         SameBits(parameter_gradients, other.parameter_gradients);
}

Values ValuesOf(const Case& c) {
  Values values;
  const model::OpDesc desc = c.Describe();
  for (size_t i = 0; i < c.inputs.size(); ++i) values.inputs.push_back(InputValues(c, i));
  for (const auto& p : desc.parameters) values.parameters.push_back(ParameterValues(p));
  for (const auto& b : desc.buffers) values.buffers.push_back(BufferValues(b));
  values.output_gradient = OutputGradientValues(desc.outputs[0]);
  return values;
}

struct KernelRun::Piece {
  std::string name;
  std::unique_ptr<Buffer> buffer;
  size_t bytes, front;  // front: of the guard before it

  uint8_t* all() const { return static_cast<uint8_t*>(buffer->data()); }
  void* data() const { return all() + front; }
  void Poison(uint8_t byte) const { std::memset(data(), byte, bytes); }
  Flat floats() const { return Flat(static_cast<float*>(data()), bytes / sizeof(float)); }
  bool guarded() const {
    const auto is_guard = [](uint8_t byte) { return byte == kGuardByte; };
    return std::all_of(all(), all() + front, is_guard) &&
           std::all_of(all() + front + bytes, all() + front + bytes + kGuard, is_guard);
  }
};

struct KernelRun::Memory {
  std::vector<Piece*> inputs, parameters, buffers, input_gradients, parameter_gradients;
  Piece *output, *output_gradient, *packed, *state, *forward_scratch, *backward_scratch;
  std::vector<std::unique_ptr<Piece>> all;
  // What KernelMemory refers to.
  std::vector<const void*> input_pointers, output_gradient_pointers;
  std::vector<void*> output_pointers, input_gradient_pointers;
  std::vector<Flat> parameter_flats, buffer_flats, parameter_gradient_flats;
};

KernelRun::KernelRun(Device& device, model::OpDesc desc, const RunOptions& options)
    : device_(device),
      desc_(std::move(desc)),
      options_(options),
      memory_(std::make_unique<Memory>()) {}
KernelRun::~KernelRun() = default;

absl::StatusOr<std::unique_ptr<KernelRun>> KernelRun::Make(Device& device, const Case& c,
                                                           const RunOptions& options) {
  KernelRequest request;
  request.op = c.op.get();
  request.activation = options.activation;
  request.adds_input = options.adds_input;
  request.inputs = options.inputs;
  if (request.inputs.empty()) {
    for (const model::Shape& shape : c.shapes()) request.inputs.push_back({.shape = shape});
  }
  request.precision = options.precision;
  request.training = options.training;
  request.wants_gradient = options.wants_gradient;
  request.seed = options.seed;
  request.random_stream = options.random_stream;
  auto run = absl::WrapUnique(new KernelRun(device, c.Describe(), options));
  GG_ASSIGN_OR_RETURN(run->stream_, device.MakeStream());
  GG_ASSIGN_OR_RETURN(run->kernel_, device.Prepare(request));
  GG_RETURN_IF_ERROR(run->Allocate());
  return run;
}

bool KernelRun::wants(size_t input) const {
  return options_.training && (options_.wants_gradient.empty() || options_.wants_gradient[input]);
}

absl::StatusOr<std::unique_ptr<KernelRun::Piece>> KernelRun::MakePiece(const std::string& name,
                                                                       size_t bytes,
                                                                       size_t bytes_off) {
  auto piece = std::make_unique<Piece>();
  piece->name = name;
  piece->bytes = bytes;
  piece->front = kGuard + bytes_off;
  GG_ASSIGN_OR_RETURN(piece->buffer, device_.AllocateShared(piece->front + bytes + kGuard));
  std::memset(piece->all(), kGuardByte, piece->buffer->bytes());
  return piece;
}

absl::Status KernelRun::Allocate() {
  Memory& m = *memory_;
  absl::Status status;
  const auto make = [&](const std::string& name, size_t bytes, size_t bytes_off = 0) -> Piece* {
    auto piece = MakePiece(name, bytes, bytes_off);
    if (!piece.ok()) {
      status = piece.status();
      return nullptr;
    }
    m.all.push_back(*std::move(piece));
    return m.all.back().get();
  };
  const KernelTraits& t = traits();
  const auto floats = [](const model::Shape& shape) {
    return static_cast<size_t>(model::Elements(shape)) * sizeof(float);
  };
  for (size_t i = 0; i < t.inputs.size(); ++i) {
    m.inputs.push_back(make(absl::StrCat("input ", i), t.inputs[i].bytes()));
    m.input_gradients.push_back(make(absl::StrCat("input gradient ", i), t.inputs[i].bytes()));
  }
  const size_t off = options_.parameters_off * sizeof(float);
  for (const auto& p : desc_.parameters) {
    m.parameters.push_back(make("parameter " + p.name, floats(p.shape), off));
    m.parameter_gradients.push_back(make("gradient of " + p.name, floats(p.shape), off));
  }
  for (const auto& b : desc_.buffers)
    m.buffers.push_back(make("buffer " + b.name, floats(b.shape), off));
  m.output = make("output", t.outputs[0].bytes());
  m.output_gradient = make("output gradient", t.outputs[0].bytes());
  if (options_.forward_in_place || t.identity) m.output = m.inputs[0];
  if (options_.backward_in_place || t.identity) m.input_gradients[0] = m.output_gradient;
  m.packed = make("packed", t.packed_bytes);
  m.state = make("state", t.state_bytes);
  m.forward_scratch = make("forward scratch", t.forward_scratch_bytes);
  m.backward_scratch = make("backward scratch", t.backward_scratch_bytes);
  return status;
}

absl::Status KernelRun::Store(const Tensor& values, const TensorDesc& desc, Piece& piece) {
  GG_ASSIGN_OR_RETURN(auto move, device_.PrepareReorder(Canonical(desc), desc));
  GG_ASSIGN_OR_RETURN(auto dense, MakePiece("dense", values.size() * sizeof(float)));
  GG_ASSIGN_OR_RETURN(auto scratch, MakePiece("scratch of reorder", move->scratch_bytes()));
  std::copy(values.begin(), values.end(), dense->floats().begin());
  GG_RETURN_IF_ERROR(move->Run(*stream_, dense->data(), piece.data(), scratch->data()));
  return stream_->Synchronize();
}

absl::StatusOr<Tensor> KernelRun::Fetch(const Piece& piece, const TensorDesc& desc) {
  GG_ASSIGN_OR_RETURN(auto move, device_.PrepareReorder(desc, Canonical(desc)));
  GG_ASSIGN_OR_RETURN(auto dense, MakePiece("dense", Canonical(desc).bytes()));
  GG_ASSIGN_OR_RETURN(auto scratch, MakePiece("scratch of reorder", move->scratch_bytes()));
  dense->Poison(kNanPoison);
  GG_RETURN_IF_ERROR(move->Run(*stream_, piece.data(), dense->data(), scratch->data()));
  GG_RETURN_IF_ERROR(stream_->Synchronize());
  if (!dense->guarded() || !scratch->guarded()) {
    return absl::InternalError("a reorder wrote outside its memory");
  }
  return Tensor(dense->floats().begin(), dense->floats().end());
}

absl::Status KernelRun::StoreAll(const Values& values, uint8_t poison) {
  Memory& m = *memory_;
  for (const auto& piece : m.all) piece->Poison(poison);
  for (size_t i = 0; i < m.inputs.size(); ++i) {
    GG_RETURN_IF_ERROR(Store(values.inputs[i], traits().inputs[i], *m.inputs[i]));
  }
  for (size_t i = 0; i < m.parameters.size(); ++i) {
    std::copy(values.parameters[i].begin(), values.parameters[i].end(),
              m.parameters[i]->floats().begin());
  }
  for (size_t i = 0; i < m.buffers.size(); ++i) {
    std::copy(values.buffers[i].begin(), values.buffers[i].end(), m.buffers[i]->floats().begin());
  }
  return absl::OkStatus();
}

KernelMemory KernelRun::memory() {
  Memory& m = *memory_;
  const auto refill = [](auto& to, const std::vector<Piece*>& pieces, auto get) {
    to.clear();
    for (Piece* piece : pieces) to.push_back(get(*piece));
  };
  const auto data = [](Piece& piece) { return piece.data(); };
  const auto floats = [](Piece& piece) { return piece.floats(); };
  refill(m.input_pointers, m.inputs, data);
  refill(m.output_pointers, {m.output}, data);
  refill(m.output_gradient_pointers, {m.output_gradient}, data);
  refill(m.input_gradient_pointers, m.input_gradients, data);
  for (size_t i = 0; i < m.inputs.size(); ++i) {
    if (!wants(i)) m.input_gradient_pointers[i] = nullptr;
  }
  refill(m.parameter_flats, m.parameters, floats);
  refill(m.buffer_flats, m.buffers, floats);
  refill(m.parameter_gradient_flats, m.parameter_gradients, floats);
  KernelMemory memory;
  memory.inputs = m.input_pointers;
  memory.outputs = absl::MakeConstSpan(m.output_pointers);
  memory.parameters = m.parameter_flats;
  memory.buffers = m.buffer_flats;
  memory.packed = m.packed->data();
  memory.state = m.state->data();
  memory.scratch = m.forward_scratch->data();
  memory.output_gradients = m.output_gradient_pointers;
  memory.input_gradients = absl::MakeConstSpan(m.input_gradient_pointers);
  memory.parameter_gradients = m.parameter_gradient_flats;
  return memory;
}

absl::Status KernelRun::RunBackward(const Values& values, KernelMemory memory, uint8_t poison,
                                    StepResult& result) {
  Memory& m = *memory_;
  const KernelTraits& t = traits();
  // What is not kept has been overwritten by others.
  const bool shared = m.output == (m.inputs.empty() ? nullptr : m.inputs[0]);
  for (size_t i = 0; i < m.inputs.size(); ++i) {
    const bool kept = t.keeps_input[i] || (i == 0 && shared && t.keeps_output[0]);
    if (!kept) m.inputs[i]->Poison(poison);
    if (!kept && !shared) memory_->input_pointers[i] = nullptr;
  }
  if (!t.keeps_output[0] && !shared) {
    m.output->Poison(poison);
    m.output_pointers[0] = nullptr;
  }
  m.forward_scratch->Poison(poison);
  memory.scratch = m.backward_scratch->data();
  if (values.output_gradient.empty()) {
    m.output_gradient_pointers[0] = nullptr;
  } else {
    GG_RETURN_IF_ERROR(Store(values.output_gradient, t.outputs[0], *m.output_gradient));
  }
  if (!t.identity) {
    GG_RETURN_IF_ERROR(kernel_->Backward(*stream_, memory));
    GG_RETURN_IF_ERROR(stream_->Synchronize());
  }
  for (size_t i = 0; i < m.inputs.size(); ++i) {
    result.input_gradients.emplace_back();
    if (!wants(i)) continue;
    GG_ASSIGN_OR_RETURN(result.input_gradients[i], Fetch(*m.input_gradients[i], t.inputs[i]));
  }
  for (Piece* gradient : m.parameter_gradients) {
    result.parameter_gradients.emplace_back(gradient->floats().begin(), gradient->floats().end());
  }
  return absl::OkStatus();
}

absl::Status KernelRun::CheckUntouched(const Values& values, bool infer) {
  Memory& m = *memory_;
  for (const auto& piece : m.all) {
    if (piece->guarded()) continue;
    return absl::InternalError(absl::StrCat("wrote outside of its ", piece->name));
  }
  const auto check = [&](const std::vector<Piece*>& pieces, const std::vector<Tensor>& tensors) {
    for (size_t i = 0; i < pieces.size(); ++i) {
      const Flat now = pieces[i]->floats();
      if (SameBits(tensors[i], Tensor(now.begin(), now.end()))) continue;
      return absl::InternalError(absl::StrCat("wrote into ", pieces[i]->name));
    }
    return absl::OkStatus();
  };
  GG_RETURN_IF_ERROR(check(m.parameters, values.parameters));
  if (infer) GG_RETURN_IF_ERROR(check(m.buffers, values.buffers));
  for (size_t i = 0; i < m.inputs.size(); ++i) {
    const bool readable = !infer && traits().keeps_input[i] && traits().inputs[i].dense() &&
                          traits().inputs[i].type == DataType::kFloat32;
    if (readable) GG_RETURN_IF_ERROR(check({m.inputs[i]}, {values.inputs[i]}));
  }
  return absl::OkStatus();
}

absl::StatusOr<StepResult> KernelRun::Pass(const Values& values, uint64_t step, uint8_t poison,
                                           bool infer) {
  Memory& m = *memory_;
  GG_RETURN_IF_ERROR(StoreAll(values, poison));
  KernelMemory given = memory();
  given.step = step;
  if (infer) given.state = nullptr;
  if (!traits().identity) {
    GG_RETURN_IF_ERROR(kernel_->Load(*stream_, given));
    GG_RETURN_IF_ERROR(infer ? kernel_->Infer(*stream_, given) : kernel_->Forward(*stream_, given));
    GG_RETURN_IF_ERROR(stream_->Synchronize());
  }
  StepResult result;
  GG_ASSIGN_OR_RETURN(result.output, Fetch(*m.output, traits().outputs[0]));
  for (Piece* buffer : m.buffers) {
    result.buffers.emplace_back(buffer->floats().begin(), buffer->floats().end());
  }
  if (!infer) GG_RETURN_IF_ERROR(RunBackward(values, given, poison, result));
  GG_RETURN_IF_ERROR(CheckUntouched(values, infer));
  return result;
}

absl::StatusOr<StepResult> KernelRun::Step(const Values& values, uint64_t step, uint8_t poison) {
  return Pass(values, step, poison, false);
}

absl::StatusOr<StepResult> KernelRun::Infer(const Values& values, uint8_t poison) {
  return Pass(values, 0, poison, true);
}

}  // namespace gg::kernel_test
