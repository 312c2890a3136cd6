// SPDX-License-Identifier: Apache-2.0
//
// A network ready to train: its kernels prepared on a device, its memory planned, its parameters in a ParamArena.
// The two hooks are the only contact with the exchange: a block is NEEDED before its layer's forward pass reads its
// parameters, and its gradient is READY when its layer's backward pass has written it (last layer first).
// Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_NN_NETWORK_H_
#define GOSSIPGRAD_WORKER_NN_NETWORK_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/ids.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "kernels/tensor.h"
#include "model/graph.h"
#include "worker/arena/param_arena.h"

namespace gg {

struct InputShape {
  int64_t channels, height, width;
  int64_t floats() const { return channels * height * width; }
};

struct NetworkOptions {
  ModelSpec model;
  // What is trained in the place of model.name, with the losses of its heads (worker/nn/models/model_file.h); not needed after
  // MakeNetwork.
  std::shared_ptr<const model::Graph> graph = nullptr;
  InputShape input;
  int64_t classes = 10;
  int64_t batch_size =
      1;              // samples of a training step; Evaluate takes any number in slices of this
  uint64_t seed = 0;  // initial weights (equal on all ranks) and dropout masks
  Rank rank = 0;      // separates the dropout streams of the ranks
  // Of activations and products; parameters, gradients of parameters and sums are fp32 always.
  DataType precision = DataType::kFloat32;
};

// A linear layer for which another kernel may stand in during training. Its input and output are
// dense fp32, and no other node uses its parameters.
struct LinearLayer {
  std::string name;
  int operation = 0;                      // identifies it in its network
  int64_t rows = 0;                       // of a batch: samples times tokens
  int64_t inputs = 0, outputs = 0;        // features
  const model::Op* activation = nullptr;  // fused with it; the network's
  bool input_gradient = true;             // Backward computes it
  std::vector<TensorInfo> parameters;     // weight (outputs, inputs), then the bias if it has one
};

using BlockNeeded = absl::FunctionRef<absl::Status(BlockIndex)>;
using GradientReady = absl::FunctionRef<absl::Status(BlockIndex)>;

class Network {
 public:
  virtual ~Network() = default;

  virtual ParamArena& arena() = 0;
  // Where the passes are enqueued: what reads gradients or changes weights runs there, or waits for an event of it.
  virtual Stream& stream() = 0;
  virtual int64_t batch_size() const = 0;
  // NetworkOptions::batch_size, of which Evaluate takes its slices whatever the training batch is.
  virtual int64_t full_batch_size() const { return batch_size(); }
  // Plans the training passes for another number of samples, between two steps and without
  // stand-ins (TrainWith). The arena and the stream stay. After an error nothing has changed.
  virtual absl::Status SetBatchSize(int64_t /*samples*/) {
    return absl::UnimplementedError("this model has a fixed batch size");
  }
  // Of the forward pass of one sample, as the ops of its graph count them; 0 where it has no graph.
  virtual int64_t MultiplyAdds() const { return 0; }

  // Training passes over exactly batch_size() samples. x (N,C,H,W) normalised. `step` seeds the dropout masks.
  // Errors of the hooks end the pass and are returned as they are.
  virtual absl::StatusOr<LossResult> Forward(uint64_t step, ConstFlat x, Targets targets,
                                             BlockNeeded needed) = 0;
  // Gradients of the mean loss of the last Forward, into arena().gradients().
  virtual absl::Status Backward(GradientReady ready) = 0;
  // From the next Forward on, gradients are multiplied by *scale, in memory of the device; null: by 1.
  virtual void ScaleLoss(const float* scale) = 0;

  // In the order of the forward pass.
  virtual std::vector<LinearLayer> LinearLayers() const { return {}; }
  // Forward and Backward call `kernel` for one of them, which is borrowed and gets no tensor of
  // the forward pass in its Backward; null: the layer's own. Evaluate always uses that.
  virtual void TrainWith(const LinearLayer& /*layer*/, Kernel* /*kernel*/) {}

  // Inference on targets.labels.size() samples, any number; no dropout, no hooks, gradients untouched.
  virtual absl::StatusOr<LossResult> Evaluate(ConstFlat x, Targets targets) = 0;
  // The same. A network with a graph also appends the values of its first head to `outputs`.
  virtual absl::StatusOr<LossResult> Predict(ConstFlat x, Targets targets,
                                             std::vector<float>& /*outputs*/) {
    return Evaluate(x, targets);
  }

  // How it is computed, for people: node by node the kernel and the layout, and how much memory the plan takes.
  virtual std::string PlanText() const = 0;
  // Which ops of a training step the device computes slower than it could others, for people: on plain loops, or in fp32 though
  // another precision was asked for. Empty where there are none.
  virtual std::string FallbackText() const { return ""; }
  // What has become of DeviceOptions::capture, for people, after some steps; empty where it is off.
  virtual std::string CaptureText() const { return ""; }

  // What is computed, with parameters and running statistics as they are now: what is written as a file.
  // Errors are the device's.
  virtual absl::StatusOr<model::Graph> Snapshot() const = 0;
};

// worker/nn/models/registry.cc. kInvalidArgument: unknown model (lists the known ones), an input that is too small, or a graph
// that takes another; kUnimplemented: the device lacks the precision or an op of the graph.
// `device` must outlive the network.
absl::StatusOr<std::unique_ptr<Network>> MakeNetwork(Device& device, const NetworkOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_NN_NETWORK_H_
