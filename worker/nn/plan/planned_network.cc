// SPDX-License-Identifier: Apache-2.0
#include "worker/nn/plan/planned_network.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "kernels/host_view.h"
#include "kernels/reference/ops/half.h"
#include "model/fit.h"
#include "worker/nn/plan/backward.h"
#include "worker/nn/plan/binding.h"
#include "worker/nn/plan/linear_layers.h"
#include "worker/nn/plan/parameters.h"
#include "worker/nn/plan/plan_text.h"
#include "worker/nn/plan/program.h"
#include "worker/nn/plan/replay.h"

namespace gg {
namespace plan {
namespace {

// A program and everything that was decided about it.
struct Planned {
  Program program;
  BackwardOrder backward;
  MemoryPlan memory;
  BoundProgram bound;
};

absl::Status Run(const std::vector<BoundAddition>& additions, Stream& stream) {
  for (const BoundAddition& a : additions) {
    GG_RETURN_IF_ERROR(a.add->Run(stream, a.from, a.to, a.scratch));
  }
  return absl::OkStatus();
}

absl::StatusOr<int64_t> MultiplyAddsOfASample(const model::Graph& graph, int64_t batch) {
  GG_ASSIGN_OR_RETURN(const auto shapes, model::InferShapes(graph, batch));
  int64_t sum = 0;
  for (const model::Node& node : graph.nodes) {
    std::vector<model::Shape> inputs;
    for (const model::ValueId v : node.inputs) inputs.push_back(shapes[v]);
    GG_ASSIGN_OR_RETURN(const model::OpDesc desc, node.op->Describe(inputs));
    sum = model::CappedSum(sum, desc.multiply_adds);
  }
  return sum / batch;
}

class PlannedNetwork : public Network {
 public:
  PlannedNetwork(Device& device, model::Graph graph, const NetworkOptions& options)
      : device_(device),
        graph_(std::move(graph)),
        full_batch_(options.batch_size),
        batch_(full_batch_),
        seed_(options.seed),
        rank_(options.rank),
        classes_(static_cast<size_t>(options.classes)),
        precision_(options.precision),
        input_floats_(static_cast<size_t>(model::Elements(graph_.input_shape))) {}

  absl::Status Prepare(Sharing sharing) {
    GG_ASSIGN_OR_RETURN(stream_, device_.MakeStream());
    if (sharing == Sharing::kPlanned && device_.compute_threads() > 1) sharing = Sharing::kAlike;
    sharing_ = sharing;
    replay_.emplace(*stream_, device_.captures_steps());
    GG_ASSIGN_OR_RETURN(training_, Plan(/*training=*/true, batch_));
    GG_ASSIGN_OR_RETURN(inference_, Plan(/*training=*/false, batch_));
    GG_ASSIGN_OR_RETURN(multiply_adds_, MultiplyAddsOfASample(graph_, batch_));
    GG_ASSIGN_OR_RETURN(parameters_, MakeParameters(device_, *stream_, graph_, seed_));
    GG_ASSIGN_OR_RETURN(
        memory_, device_.Allocate(std::max(training_.memory.bytes, inference_.memory.bytes)));
    if (replay_->on()) {
      GG_ASSIGN_OR_RETURN(step_on_device_, device_.Allocate(sizeof(step_)));
    }
    BindPrograms();
    FindUntrained();
    // The arena has them now, and they may be as large.
    for (model::Parameter& parameter : graph_.parameters) parameter.values = nullptr;
    for (model::Buffer& buffer : graph_.buffers) buffer.values = nullptr;
    return absl::OkStatus();
  }

  ParamArena& arena() override { return *parameters_.arena; }
  Stream& stream() override { return *stream_; }
  int64_t batch_size() const override { return batch_; }
  int64_t full_batch_size() const override { return full_batch_; }
  int64_t MultiplyAdds() const override { return multiply_adds_; }

  absl::Status SetBatchSize(int64_t samples) override {
    if (samples == batch_) return absl::OkStatus();
    GG_RETURN_IF_ERROR(stream_->Synchronize());
    GG_ASSIGN_OR_RETURN(Planned training, Plan(/*training=*/true, samples));
    if (training.memory.bytes > memory_->bytes()) {
      GG_ASSIGN_OR_RETURN(memory_, device_.Allocate(training.memory.bytes));
    }
    replay_.emplace(*stream_, device_.captures_steps());  // It has recorded the old kernels.
    stand_ins_.clear();
    training_ = std::move(training);
    batch_ = samples;
    ready_for_backward_ = false;
    BindPrograms();
    return absl::OkStatus();
  }

  absl::StatusOr<LossResult> Forward(uint64_t step, ConstFlat x, Targets targets,
                                     BlockNeeded needed) override {
    ready_for_backward_ = false;
    const absl::Span<const int32_t> labels = targets.labels;
    if (static_cast<int64_t>(labels.size()) != batch_) {
      return absl::InvalidArgumentError(absl::StrCat("a training step takes ", batch_,
                                                     " samples, got ", labels.size(), " labels"));
    }
    step_ = step;
    GG_RETURN_IF_ERROR(LoadInput(training_.bound.input, x, labels.size()));
    if (step_on_device_ != nullptr) {
      GG_RETURN_IF_ERROR(
          device_.CopyBytes(*stream_, &step_, step_on_device_->data(), sizeof(step_)));
    }
    replay_->BeginStep();
    BlockIndex block = parameters_.arena->block_count() - 1;
    const auto due = [&](const BoundCall& call) {
      return block >= 0 && parameters_.first_node[block] <= call.node;
    };
    const absl::Span<BoundCall> calls = absl::MakeSpan(training_.bound.forward);
    for (size_t at = 0, end = 0; at < calls.size(); at = end) {
      for (; due(calls[at]); --block) GG_RETURN_IF_ERROR(needed(block));
      while (end < calls.size() && !due(calls[end])) ++end;
      GG_RETURN_IF_ERROR(replay_->Run([&] { return RunForward(calls.subspan(at, end - at)); }));
    }
    for (; block >= 0; --block) GG_RETURN_IF_ERROR(needed(block));
    GG_ASSIGN_OR_RETURN(const LossResult result, Losses(training_.bound.losses, targets));
    ready_for_backward_ = true;
    return result;
  }

  absl::Status Backward(GradientReady ready) override {
    if (!ready_for_backward_) {
      return absl::FailedPreconditionError(
          "Backward without a Forward before it: activations are missing or overwritten");
    }
    ready_for_backward_ = false;
    // A block is ready when only nodes before its first are left.
    const BlockIndex blocks = parameters_.arena->block_count();
    BlockIndex block = 0;
    const auto due = [&](const BoundStep& step) {
      return block < blocks && parameters_.first_node[block] > step.call.node;
    };
    const absl::Span<BoundStep> steps = absl::MakeSpan(training_.bound.backward);
    for (size_t at = 0, end = 0; at < steps.size(); at = end) {
      for (; due(steps[at]); ++block) GG_RETURN_IF_ERROR(Finish(block, ready));
      while (end < steps.size() && !due(steps[end])) ++end;
      GG_RETURN_IF_ERROR(replay_->Run([&] { return RunBackward(steps.subspan(at, end - at)); }));
    }
    for (; block < blocks; ++block) GG_RETURN_IF_ERROR(Finish(block, ready));
    return absl::OkStatus();
  }

  void ScaleLoss(const float* scale) override { loss_scale_ = scale; }

  std::vector<LinearLayer> LinearLayers() const override {
    return FindLinearLayers(training_.program, training_.backward, parameters_);
  }

  void TrainWith(const LinearLayer& layer, Kernel* kernel) override {
    Kernel* const own = training_.program.operations[layer.operation].kernel.get();
    Kernel*& present = stand_ins_.try_emplace(own, own).first->second;
    Kernel* const next = kernel == nullptr ? own : kernel;
    for (BoundCall& call : training_.bound.forward) {
      if (call.kernel == present) call.kernel = next;
    }
    for (BoundStep& step : training_.bound.backward) {
      if (step.call.kernel == present) step.call.kernel = next;
    }
    present = next;
  }

  absl::StatusOr<LossResult> Evaluate(ConstFlat x, Targets targets) override {
    return Infer(x, targets, nullptr);
  }

  absl::StatusOr<LossResult> Predict(ConstFlat x, Targets targets,
                                     std::vector<float>& outputs) override {
    return Infer(x, targets, &outputs);
  }

  absl::StatusOr<LossResult> Infer(ConstFlat x, Targets targets, std::vector<float>* outputs) {
    ready_for_backward_ = false;
    const absl::Span<const int32_t> labels = targets.labels;
    if (x.size() != labels.size() * input_floats_) return InputError(x.size(), labels.size());
    const size_t width = targets.values.empty() ? 0 : classes_;
    if (targets.values.size() != labels.size() * width) {
      return absl::InvalidArgumentError(absl::StrCat(targets.values.size(), " float targets for ",
                                                     labels.size(), " samples, must be ", classes_,
                                                     " for each sample"));
    }
    for (BoundCall& call : inference_.bound.forward) {
      GG_RETURN_IF_ERROR(Annotate(call.kernel->Load(*stream_, call.memory), call.name));
    }
    const auto batch = static_cast<size_t>(full_batch_);
    LossResult total;
    for (size_t at = 0; at < labels.size(); at += batch) {
      const size_t count = std::min(labels.size() - at, batch);
      GG_RETURN_IF_ERROR(LoadInput(inference_.bound.input,
                                   x.subspan(at * input_floats_, count * input_floats_), count));
      for (BoundCall& call : inference_.bound.forward) {
        GG_RETURN_IF_ERROR(Annotate(call.kernel->Infer(*stream_, call.memory), call.name));
      }
      const Targets slice(labels.subspan(at, count),
                          targets.values.subspan(at * width, count * width));
      GG_ASSIGN_OR_RETURN(const LossResult part, Losses(inference_.bound.losses, slice));
      total.loss_sum += part.loss_sum;
      total.correct += part.correct;
      total.top5 += part.top5;
      if (outputs != nullptr) GG_RETURN_IF_ERROR(AppendOutputs(count, *outputs));
    }
    return total;
  }

  std::string PlanText() const override {
    return absl::StrCat("training\n", Text(training_.program, training_.memory), "inference\n",
                        Text(inference_.program, inference_.memory));
  }

  std::string FallbackText() const override {
    return plan::FallbackText(training_.program, device_, precision_);
  }

  std::string CaptureText() const override { return replay_->Text(); }

  absl::StatusOr<model::Graph> Snapshot() const override {
    using Values = std::shared_ptr<const std::vector<float>>;
    const auto copy = [this](ConstFlat values) -> absl::StatusOr<Values> {
      GG_ASSIGN_OR_RETURN(HostView view, HostView::Of(device_, *stream_, values));
      return std::make_shared<const std::vector<float>>(std::move(view).Take());
    };
    model::Graph graph = graph_;
    for (size_t p = 0; p < graph.parameters.size(); ++p) {
      GG_ASSIGN_OR_RETURN(graph.parameters[p].values, copy(parameters_.weights[p]));
    }
    for (size_t b = 0; b < graph.buffers.size(); ++b) {
      GG_ASSIGN_OR_RETURN(graph.buffers[b].values, copy(parameters_.buffers[b]));
    }
    return graph;
  }

 private:
  absl::StatusOr<Planned> Plan(bool training, int64_t batch) {
    Planned planned = {};
    GG_ASSIGN_OR_RETURN(planned.program, MakeProgram(device_, graph_,
                                                     {.training = training,
                                                      .precision = precision_,
                                                      .batch = batch,
                                                      .classes = static_cast<int64_t>(classes_),
                                                      .seed = seed_,
                                                      .rank = rank_,
                                                      .is_urgent = batch != full_batch_}));
    if (training) {
      GG_ASSIGN_OR_RETURN(planned.backward, OrderBackward(device_, planned.program));
    }
    planned.memory = PlanMemory(planned.program, planned.backward, sharing_);
    return planned;
  }

  void BindPrograms() {
    for (Planned* planned : {&training_, &inference_}) {
      planned->bound = Bind(planned->program, planned->backward, planned->memory, parameters_,
                            static_cast<std::byte*>(memory_->data()));
    }
    if (step_on_device_ == nullptr) return;
    // What is captured keeps its arguments: the one that changes is read from the device.
    const auto* const at = static_cast<const uint64_t*>(step_on_device_->data());
    for (BoundCall& call : training_.bound.forward) call.memory.step_at = at;
    for (BoundStep& step : training_.bound.backward) step.call.memory.step_at = at;
  }

  absl::Status RunForward(absl::Span<BoundCall> calls) {
    for (BoundCall& call : calls) {
      call.memory.step = step_;
      GG_RETURN_IF_ERROR(Annotate(call.kernel->Load(*stream_, call.memory), call.name));
      GG_RETURN_IF_ERROR(Annotate(call.kernel->Forward(*stream_, call.memory), call.name));
    }
    return absl::OkStatus();
  }

  absl::Status RunBackward(absl::Span<BoundStep> steps) {
    for (BoundStep& step : steps) {
      BoundCall& call = step.call;
      call.memory.step = step_;
      GG_RETURN_IF_ERROR(Annotate(call.kernel->Backward(*stream_, call.memory), call.name));
      GG_RETURN_IF_ERROR(Annotate(Run(step.additions, *stream_), call.name));
      for (const BoundSum& sum : step.sums) {
        GG_RETURN_IF_ERROR(Annotate(device_.Axpby(*stream_, 1, sum.from, 1, sum.to), call.name));
      }
    }
    return absl::OkStatus();
  }

  // Parameters that no head depends on: their gradient is zero, and their blocks are exchanged like all others.
  void FindUntrained() {
    std::vector<bool> trained(graph_.parameters.size());
    for (const BackwardStep& step : training_.backward.steps) {
      for (const model::ParameterId p : training_.program.operations[step.operation].parameters) {
        trained[p] = true;
      }
    }
    for (const std::vector<model::ParameterId>& parameters : parameters_.of_block) {
      untrained_.emplace_back();
      for (const model::ParameterId p : parameters) {
        if (!trained[p]) untrained_.back().push_back(parameters_.gradients[p]);
      }
    }
  }

  absl::Status Finish(BlockIndex block, GradientReady ready) {
    for (const Flat gradient : untrained_[block]) {
      GG_RETURN_IF_ERROR(device_.Fill(*stream_, 0.0f, gradient));
    }
    return ready(block);
  }

  template <typename Value>
  absl::Status AppendAsFloats(const void* on_device, size_t count, std::vector<float>& floats) {
    std::vector<Value> values(count);
    GG_RETURN_IF_ERROR(
        device_.CopyBytes(*stream_, on_device, values.data(), count * sizeof(Value)));
    GG_RETURN_IF_ERROR(stream_->Synchronize());
    for (const Value value : values) floats.push_back(reference::ToFloat(value));
    return absl::OkStatus();
  }

  // A loss kernel takes dense logits, in a precision of its choice.
  absl::Status AppendOutputs(size_t samples, std::vector<float>& outputs) {
    const BoundLoss& head = inference_.bound.losses.front();
    const DataType type = head.kernel->logits().type;
    const size_t count = samples * classes_;
    if (type == DataType::kBfloat16)
      return AppendAsFloats<reference::Bfloat16>(head.logits, count, outputs);
    if (type == DataType::kFloat16)
      return AppendAsFloats<reference::Float16>(head.logits, count, outputs);
    return AppendAsFloats<float>(head.logits, count, outputs);
  }

  // The sum over the heads; the first is the prediction.
  absl::StatusOr<LossResult> Losses(const std::vector<BoundLoss>& losses, Targets targets) {
    LossResult total;
    for (size_t l = 0; l < losses.size(); ++l) {
      const BoundLoss& loss = losses[l];
      auto result =
          loss.kernel->Run(*stream_, loss.logits, targets, loss_scale_, loss.dlogits, loss.scratch);
      if (!result.ok()) return Annotate(result.status(), loss.name);
      GG_RETURN_IF_ERROR(Annotate(Run(loss.additions, *stream_), loss.name));
      total.loss_sum += result->loss_sum;
      if (l > 0) continue;
      total.correct = result->correct;
      total.top5 = result->top5;
    }
    return total;
  }

  absl::Status InputError(size_t floats, size_t samples) const {
    return absl::InvalidArgumentError(absl::StrCat("input has ", floats, " values, ", samples,
                                                   " samples of ", input_floats_, " need ",
                                                   samples * input_floats_));
  }

  // The network keeps its own copy: the caller's batch may move on before Backward needs the input again. It is there when
  // the losses are, which are waited for.
  absl::Status LoadInput(Flat input, ConstFlat x, size_t samples) {
    if (x.size() != samples * input_floats_) return InputError(x.size(), samples);
    // Where the threads copy it, each has its samples at hand.
    GG_RETURN_IF_ERROR(
        device_.uses_host_memory()
            ? device_.Copy(*stream_, x, input.first(x.size()))
            : device_.CopyBytes(*stream_, x.data(), input.data(), x.size() * sizeof(float)));
    // The unused rows of a short slice are computed and ignored.
    return device_.Fill(*stream_, 0.0f, input.subspan(x.size()));
  }

  Device& device_;
  model::Graph graph_;        // without values; the kernels refer to its ops
  const int64_t full_batch_;  // of inference_
  int64_t batch_;             // of training_
  const uint64_t seed_;
  const Rank rank_;
  const size_t classes_;
  const DataType precision_;
  const size_t input_floats_;  // of one sample
  std::unique_ptr<Stream> stream_;
  Sharing sharing_ = Sharing::kPlanned;
  Planned training_, inference_;
  Parameters parameters_;
  std::unique_ptr<Buffer> memory_;
  std::vector<std::vector<Flat>> untrained_;  // by block: gradients that no kernel writes
  const float* loss_scale_ = nullptr;         // somebody else's
  uint64_t step_ = 0;                         // of the last Forward
  std::unique_ptr<Buffer> step_on_device_;    // a copy of it; null: nothing is captured
  std::optional<Replay> replay_;              // since there is a stream
  std::map<Kernel*, Kernel*> stand_ins_;      // by a layer's own kernel: the one that is called
  int64_t multiply_adds_ = 0;
  bool ready_for_backward_ = false;
};

}  // namespace
}  // namespace plan

absl::StatusOr<std::unique_ptr<Network>> MakePlannedNetwork(Device& device,
                                                            const model::Graph& graph,
                                                            const NetworkOptions& options,
                                                            plan::Sharing sharing) {
  const InputShape& in = options.input;
  GG_RETURN_IF_ERROR(model::CheckSample(graph, {in.channels, in.height, in.width}));
  auto network = std::make_unique<plan::PlannedNetwork>(device, graph, options);
  GG_RETURN_IF_ERROR(network->Prepare(sharing));
  return network;
}

}  // namespace gg
