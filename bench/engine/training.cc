// SPDX-License-Identifier: Apache-2.0
#include "bench/engine/training.h"

#include <sys/resource.h>

#include <chrono>
#include <cmath>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/rng.h"
#include "core/status.h"
#include "model/onnx/reader.h"
#include "model/zoo/zoo.h"
#include "worker/nn/plan/planned_network.h"

namespace gg::bench {
namespace {

// So small that no network diverges on random data, and no weight becomes denormal.
constexpr double kRate = 1e-4;

rusage Usage() {
  rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  return usage;
}

double CpuSeconds(const rusage& usage) {
  const auto seconds = [](const timeval& t) {
    return static_cast<double>(t.tv_sec) + 1e-6 * static_cast<double>(t.tv_usec);
  };
  return seconds(usage.ru_utime) + seconds(usage.ru_stime);
}

}  // namespace

absl::StatusOr<model::Graph> MakeGraph(const std::string& model,
                                       const std::vector<int64_t>& input) {
  if (absl::EndsWith(model, ".onnx")) {
    GG_ASSIGN_OR_RETURN(model::OnnxModel read, model::ReadOnnxFile(model, {.input = input}));
    return std::move(read.graph);
  }
  model::ZooOptions options;
  for (const model::ZooEntry& entry : model::Zoo()) {
    if (entry.name != model) continue;
    options.input = entry.usual_input;
    options.classes = entry.usual_classes;
  }
  if (!input.empty()) options.input = input;
  return model::MakeZooModel(model, options);
}

absl::StatusOr<std::unique_ptr<Training>> Training::Make(const TrainingOptions& options) {
  auto training = std::unique_ptr<Training>(new Training());
  GG_ASSIGN_OR_RETURN(const model::Graph graph, MakeGraph(options.model, options.input));
  GG_ASSIGN_OR_RETURN(training->device_, MakeDevice(options.device, {.threads = options.threads}));
  GG_ASSIGN_OR_RETURN(training->stream_, training->device_->MakeStream());
  GG_ASSIGN_OR_RETURN(const std::vector<model::Shape> shapes, model::InferShapes(graph, 1));
  NetworkOptions network;
  network.model.name = options.model;
  const model::Shape& image = graph.input_shape;
  network.input = image.size() == 3 ? InputShape{image[0], image[1], image[2]}
                                    : InputShape{model::Elements(image), 1, 1};
  network.classes = shapes[static_cast<size_t>(graph.heads[0].value)][1];
  network.batch_size = options.batch;
  network.seed = 1;
  network.precision = options.precision;
  GG_ASSIGN_OR_RETURN(training->network_, MakePlannedNetwork(*training->device_, graph, network));
  OptimizerSpec rule;
  rule.momentum = 0.9;
  GG_ASSIGN_OR_RETURN(
      training->optimizer_,
      MakeOptimizer(rule, *training->device_, *training->stream_, training->network_->arena()));
  Rng rng(1, "bench");
  training->x_.resize(static_cast<size_t>(options.batch * network.input.floats()));
  for (float& value : training->x_) value = rng.Normal();
  for (int64_t i = 0; i < options.batch; ++i) {
    training->labels_.push_back(
        static_cast<int32_t>(rng.Below(static_cast<uint64_t>(network.classes))));
  }
  return training;
}

absl::StatusOr<double> Training::Step() {
  const auto needed = [](BlockIndex) { return absl::OkStatus(); };
  const auto ready = [this](BlockIndex block) { return optimizer_->Update(block, step_, kRate); };
  GG_ASSIGN_OR_RETURN(const LossResult result, network_->Forward(step_, x_, labels_, needed));
  GG_RETURN_IF_ERROR(network_->Backward(ready));
  ++step_;
  return result.loss_sum / static_cast<double>(labels_.size());
}

absl::StatusOr<Turn> Training::Run(double seconds) {
  using Clock = std::chrono::steady_clock;
  Turn turn;
  const rusage before = Usage();
  const auto begin = Clock::now();
  while (turn.steps == 0 || turn.seconds < seconds) {
    GG_ASSIGN_OR_RETURN(turn.loss, Step());
    ++turn.steps;
    turn.seconds = std::chrono::duration<double>(Clock::now() - begin).count();
  }
  const rusage after = Usage();
  turn.page_faults = after.ru_minflt - before.ru_minflt;
  turn.cpu_seconds = CpuSeconds(after) - CpuSeconds(before);
  if (!std::isfinite(turn.loss)) {
    return absl::InternalError(absl::StrCat("the loss is ", turn.loss, " after ", step_, " steps"));
  }
  return turn;
}

}  // namespace gg::bench
