// SPDX-License-Identifier: Apache-2.0
//
// A network that takes training steps over random data: forward, losses, backward, and SGD with momentum block by
// block, as soon as a block's gradient is there.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_BENCH_ENGINE_TRAINING_H_
#define GOSSIPGRAD_BENCH_ENGINE_TRAINING_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kernels/device.h"
#include "model/graph.h"
#include "worker/nn/network.h"
#include "worker/optim/optimizer.h"

namespace gg::bench {

struct TrainingOptions {
  std::string model, device = "onednn";
  std::vector<int64_t> input;  // of one sample; empty: the model's usual
  int64_t batch = 1;
  int threads = 1;
  DataType precision = DataType::kFloat32;
};

// Of the zoo or of a file NAME.onnx, for images of `input` or the model's usual ones. kInvalidArgument: there is none of that name, or not for these.
absl::StatusOr<model::Graph> MakeGraph(const std::string& model, const std::vector<int64_t>& input);

struct Turn {
  int64_t steps = 0;
  double seconds = 0;
  double cpu_seconds = 0;   // of all threads
  int64_t page_faults = 0;  // that needed no disk
  double loss = 0;          // mean over the batch of the last step
};

class Training {
 public:
  // Errors are those of the zoo, the device and the planner.
  static absl::StatusOr<std::unique_ptr<Training>> Make(const TrainingOptions& options);

  // Steps until so much time has passed, at least one. kInternal: the loss is not finite.
  absl::StatusOr<Turn> Run(double seconds);
  std::string PlanText() const { return network_->PlanText(); }

 private:
  Training() = default;
  absl::StatusOr<double> Step();

  std::unique_ptr<Device> device_;
  std::unique_ptr<Stream> stream_;
  std::unique_ptr<Network> network_;
  std::unique_ptr<Optimizer> optimizer_;
  std::vector<float> x_;
  std::vector<int32_t> labels_;
  uint64_t step_ = 0;
};

}  // namespace gg::bench

#endif  // GOSSIPGRAD_BENCH_ENGINE_TRAINING_H_
