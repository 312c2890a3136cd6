// SPDX-License-Identifier: Apache-2.0
#include "tests/unit/worker/nn/plan/odd_layout_device.h"

#include <algorithm>
#include <utility>

#include "core/status.h"

namespace gg::plan {
namespace {

enum class Order { kDense, kBackwards, kRotated };

constexpr size_t kPadding = 16;  // floats

class OddLayout : public Layout {
 public:
  OddLayout(Order order, size_t elements) : order_(order), elements_(elements) {}

  size_t bytes() const override { return (kPadding + elements_) * sizeof(float); }
  bool Equals(const Layout& other) const override {
    return static_cast<const OddLayout&>(other).order_ == order_;
  }
  std::string Text() const override {
    return order_ == Order::kBackwards ? "backwards" : "rotated";
  }

  Order order() const { return order_; }
  size_t At(size_t i) const {
    return kPadding + (order_ == Order::kBackwards ? elements_ - 1 - i : (i + 7) % elements_);
  }

 private:
  const Order order_;
  const size_t elements_;
};

size_t Floats(const TensorDesc& desc) {
  return static_cast<size_t>(model::Elements(desc.shape));
}

TensorDesc In(Order order, const TensorDesc& desc) {
  TensorDesc made = Canonical(desc);
  if (order != Order::kDense) made.layout = std::make_shared<OddLayout>(order, Floats(desc));
  return made;
}

Order OrderOf(const TensorDesc& desc) {
  return desc.dense() ? Order::kDense : static_cast<const OddLayout&>(*desc.layout).order();
}

size_t Place(const TensorDesc& desc, size_t i) {
  return desc.dense() ? i : static_cast<const OddLayout&>(*desc.layout).At(i);
}

void Move(const TensorDesc& from_desc, const float* from, const TensorDesc& to_desc, float* to,
          bool add) {
  for (size_t i = 0; i < Floats(from_desc); ++i) {
    float& y = to[Place(to_desc, i)];
    y = add ? from[Place(from_desc, i)] + y : from[Place(from_desc, i)];
  }
}

class OddMove : public TensorMove {
 public:
  OddMove(TensorDesc from, TensorDesc to, bool add)
      : from_(std::move(from)), to_(std::move(to)), add_(add) {}
  absl::Status Run(Stream&, const void* from, void* to, void*) override {
    Move(from_, static_cast<const float*>(from), to_, static_cast<float*>(to), add_);
    return absl::OkStatus();
  }

 private:
  const TensorDesc from_, to_;
  const bool add_;
};

// Hands out dense copies from a scratch.
class Desk {
 public:
  explicit Desk(void* scratch) : next_(static_cast<float*>(scratch)) {}
  static size_t Bytes(const std::vector<TensorDesc>& descs) {
    size_t bytes = 0;
    for (const TensorDesc& desc : descs) bytes += Room(desc) * sizeof(float);
    return bytes;
  }
  float* Empty(const TensorDesc& desc) { return std::exchange(next_, next_ + Room(desc)); }
  const void* Dense(const TensorDesc& desc, const void* tensor) {
    if (tensor == nullptr) return nullptr;
    float* dense = Empty(desc);
    Move(desc, static_cast<const float*>(tensor), Canonical(desc), dense, false);
    return dense;
  }
  void* rest() { return next_; }

 private:
  static size_t Room(const TensorDesc& desc) { return (Floats(desc) + 15) / 16 * 16; }
  float* next_;
};

class OddKernel : public Kernel {
 public:
  OddKernel(std::unique_ptr<Kernel> dense, const std::vector<Order>& inputs, Order output)
      : dense_(std::move(dense)) {
    traits_ = dense_->traits();
    for (size_t i = 0; i < inputs.size(); ++i) traits_.inputs[i] = In(inputs[i], traits_.inputs[i]);
    for (TensorDesc& desc : traits_.outputs) desc = In(output, desc);
    const bool alike = !inputs.empty() && traits_.inputs[0] == traits_.outputs[0];
    traits_.forward_in_place = traits_.forward_in_place && alike;
    traits_.backward_in_place = traits_.backward_in_place && alike;
    const size_t copies = Desk::Bytes(traits_.inputs) + Desk::Bytes(traits_.outputs);
    traits_.forward_scratch_bytes += copies;
    traits_.backward_scratch_bytes += 2 * copies;
    traits_.implementation = "odd";
  }

  absl::Status Load(Stream& stream, const KernelMemory& memory) override {
    return dense_->Load(stream, memory);
  }
  absl::Status Forward(Stream& stream, const KernelMemory& memory) override {
    return Onwards(stream, memory, false);
  }
  absl::Status Infer(Stream& stream, const KernelMemory& memory) override {
    return Onwards(stream, memory, true);
  }
  absl::Status Backward(Stream& stream, const KernelMemory& memory) override {
    Desk desk(memory.scratch);
    std::vector<const void*> inputs, dy;
    std::vector<void*> outputs, dx;
    for (size_t i = 0; i < traits_.inputs.size(); ++i) {
      inputs.push_back(desk.Dense(traits_.inputs[i], memory.inputs[i]));
      dx.push_back(memory.input_gradients[i] == nullptr ? nullptr : desk.Empty(traits_.inputs[i]));
    }
    for (size_t i = 0; i < traits_.outputs.size(); ++i) {
      outputs.push_back(const_cast<void*>(desk.Dense(traits_.outputs[i], memory.outputs[i])));
      dy.push_back(desk.Dense(traits_.outputs[i], memory.output_gradients[i]));
    }
    KernelMemory dense = memory;
    dense.inputs = inputs;
    dense.outputs = outputs;
    dense.output_gradients = dy;
    dense.input_gradients = dx;
    dense.scratch = desk.rest();
    GG_RETURN_IF_ERROR(dense_->Backward(stream, dense));
    for (size_t i = 0; i < dx.size(); ++i) {
      if (dx[i] != nullptr) Store(traits_.inputs[i], dx[i], memory.input_gradients[i]);
    }
    return absl::OkStatus();
  }

 private:
  absl::Status Onwards(Stream& stream, const KernelMemory& memory, bool infer) {
    Desk desk(memory.scratch);
    std::vector<const void*> inputs;
    std::vector<void*> outputs;
    for (size_t i = 0; i < traits_.inputs.size(); ++i) {
      inputs.push_back(desk.Dense(traits_.inputs[i], memory.inputs[i]));
    }
    for (const TensorDesc& desc : traits_.outputs) outputs.push_back(desk.Empty(desc));
    KernelMemory dense = memory;
    dense.inputs = inputs;
    dense.outputs = outputs;
    dense.scratch = desk.rest();
    GG_RETURN_IF_ERROR(infer ? dense_->Infer(stream, dense) : dense_->Forward(stream, dense));
    for (size_t i = 0; i < outputs.size(); ++i) {
      Store(traits_.outputs[i], outputs[i], memory.outputs[i]);
    }
    return absl::OkStatus();
  }

  static void Store(const TensorDesc& desc, const void* dense, void* tensor) {
    Move(Canonical(desc), static_cast<const float*>(dense), desc, static_cast<float*>(tensor),
         false);
  }

  const std::unique_ptr<Kernel> dense_;
};

class OddLoss : public LossKernel {
 public:
  explicit OddLoss(std::unique_ptr<LossKernel> dense) : dense_(std::move(dense)) {
    logits_ = In(Order::kRotated, dense_->logits());
    scratch_bytes_ = dense_->scratch_bytes() + 2 * Desk::Bytes({logits_});
  }
  absl::StatusOr<LossResult> Run(Stream& stream, const void* logits, Targets targets,
                                 const float* scale, void* dlogits, void* scratch) override {
    Desk desk(scratch);
    const void* dense = desk.Dense(logits_, logits);
    float* gradient = dlogits == nullptr ? nullptr : desk.Empty(logits_);
    auto result = dense_->Run(stream, dense, targets, scale, gradient, desk.rest());
    if (result.ok() && dlogits != nullptr) {
      Move(Canonical(logits_), gradient, logits_, static_cast<float*>(dlogits), false);
    }
    return result;
  }

 private:
  const std::unique_ptr<LossKernel> dense_;
};

// The order in which the kernel wants all its inputs and makes its output.
Order Choose(const KernelRequest& request) {
  const absl::string_view kind = request.op->kind();
  if (kind == "convolution" || kind == "linear") return Order::kBackwards;
  if (kind == "concat") return Order::kRotated;
  const bool indifferent = kind == "unary" || kind == "dropout" || kind == "pool" ||
                           kind == "batch_norm" || kind == "lrn" || kind == "binary";
  return indifferent ? OrderOf(request.inputs[0]) : Order::kDense;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Kernel>> OddLayoutDevice::Prepare(const KernelRequest& request) {
  GG_ASSIGN_OR_RETURN(std::unique_ptr<Kernel> dense, CpuDevice::Prepare(request));
  const Order order = dense->traits().identity ? Order::kDense : Choose(request);
  return std::make_unique<OddKernel>(std::move(dense),
                                     std::vector<Order>(request.inputs.size(), order), order);
}

absl::StatusOr<std::unique_ptr<TensorMove>> OddLayoutDevice::PrepareReorder(const TensorDesc& from,
                                                                            const TensorDesc& to) {
  return std::make_unique<OddMove>(from, to, false);
}

absl::StatusOr<std::unique_ptr<TensorMove>> OddLayoutDevice::PrepareAccumulate(
    const TensorDesc& from, const TensorDesc& to) {
  return std::make_unique<OddMove>(from, to, true);
}

absl::StatusOr<std::unique_ptr<LossKernel>> OddLayoutDevice::PrepareLoss(
    const LossRequest& request) {
  GG_ASSIGN_OR_RETURN(std::unique_ptr<LossKernel> dense, CpuDevice::PrepareLoss(request));
  return std::make_unique<OddLoss>(std::move(dense));
}

}  // namespace gg::plan
