// SPDX-License-Identifier: Apache-2.0
//
// gg_onnx_steps MODEL.onnx IMAGES.f32 LABELS FIRST.safetensors LAST.safetensors [DEVICE [THREADS]]: steps of SGD of an imported
// network, all on one batch, for scripts/check-onnx to hold against PyTorch. IMAGES.f32 is the batch as fp32, LABELS its class
// numbers ("3,17"); FIRST and LAST receive parameters and running statistics after the first and the last step. Prints the loss
// before each step, one a line. The update is PyTorch's, with the rate, momentum and number of steps that the script has too.
#include <cstring>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "kernels/device.h"
#include "model/onnx/reader.h"
#include "model/safetensors/weights.h"
#include "platform/file.h"
#include "worker/nn/plan/planned_network.h"
#include "worker/optim/optimizer.h"

namespace gg {
namespace {

constexpr uint64_t kSteps = 3;
constexpr double kRate = 0.001, kMomentum = 0.9;
constexpr int64_t kMostImageBytes = int64_t{1} << 30;

struct Request {
  std::string model, images, labels, first, last;
  std::string device = "onednn";
  int threads = 1;
};

absl::StatusOr<std::vector<int32_t>> Labels(const std::string& text) {
  std::vector<int32_t> labels;
  for (const absl::string_view part : absl::StrSplit(text, ',')) {
    int32_t label = 0;
    if (!absl::SimpleAtoi(part, &label)) {
      return absl::InvalidArgumentError(absl::StrCat("not a class number: ", part));
    }
    labels.push_back(label);
  }
  return labels;
}

InputShape InputOf(const model::Shape& shape) {
  if (shape.size() == 3) return {shape[0], shape[1], shape[2]};
  return {model::Elements(shape), 1, 1};
}

absl::Status Store(Network& network, const std::string& path) {
  GG_ASSIGN_OR_RETURN(const model::Graph trained, network.Snapshot());
  GG_ASSIGN_OR_RETURN(const std::string weights, model::StoreWeights(trained, {}));
  return platform::WriteFile(path, weights);
}

absl::Status Run(const Request& request) {
  GG_ASSIGN_OR_RETURN(const std::vector<int32_t> labels, Labels(request.labels));
  GG_ASSIGN_OR_RETURN(const std::string bytes, platform::ReadFile(request.images, kMostImageBytes));
  std::vector<float> images(bytes.size() / sizeof(float));
  std::memcpy(images.data(), bytes.data(), images.size() * sizeof(float));
  GG_ASSIGN_OR_RETURN(model::OnnxModel read, model::ReadOnnxFile(request.model, {}));
  const auto batch = static_cast<int64_t>(labels.size());
  GG_ASSIGN_OR_RETURN(const auto shapes, model::InferShapes(read.graph, batch));
  const model::Shape& logits = shapes[read.graph.heads[0].value];

  GG_ASSIGN_OR_RETURN(const auto device, MakeDevice(request.device, {.threads = request.threads,
                                                                     .deterministic = true}));
  GG_ASSIGN_OR_RETURN(const auto stream, device->MakeStream());
  NetworkOptions options;
  options.input = InputOf(read.graph.input_shape);
  options.classes = model::Elements(logits) / batch;
  options.batch_size = batch;
  GG_ASSIGN_OR_RETURN(const auto network, MakePlannedNetwork(*device, read.graph, options));
  read = {};
  OptimizerSpec rule;
  rule.name = "sgd-pytorch";
  rule.momentum = kMomentum;
  GG_ASSIGN_OR_RETURN(const auto sgd, MakeOptimizer(rule, *device, *stream, network->arena()));
  for (uint64_t step = 0; step < kSteps; ++step) {
    GG_ASSIGN_OR_RETURN(
        const LossResult loss,
        network->Forward(step, images, labels, [](BlockIndex) { return absl::OkStatus(); }));
    std::cout << absl::StrFormat("%.9g\n", loss.loss_sum / static_cast<double>(batch));
    GG_RETURN_IF_ERROR(
        network->Backward([&](BlockIndex block) { return sgd->Update(block, step, kRate); }));
    if (step == 0) GG_RETURN_IF_ERROR(Store(*network, request.first));
  }
  return Store(*network, request.last);
}

int Main(int argc, char** argv) {
  Request request;
  const std::vector<std::string> given(argv + 1, argv + argc);
  const bool form = given.size() >= 5 && given.size() <= 7;
  if (form) {
    request.model = given[0], request.images = given[1];
    request.labels = given[2], request.first = given[3], request.last = given[4];
    if (given.size() > 5) request.device = given[5];
  }
  if (!form || (given.size() > 6 && !absl::SimpleAtoi(given[6], &request.threads))) {
    std::cerr << "usage: gg_onnx_steps MODEL.onnx IMAGES.f32 LABELS FIRST.safetensors "
                 "LAST.safetensors [DEVICE [THREADS]]\n";
    return 2;
  }
  const absl::Status status = Run(request);
  if (!status.ok()) std::cerr << status << "\n";
  return status.ok() ? 0 : 1;
}

}  // namespace
}  // namespace gg

int main(int argc, char** argv) {
  return gg::Main(argc, argv);
}
