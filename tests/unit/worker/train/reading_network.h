// SPDX-License-Identifier: Apache-2.0
//
// What is read in training: samples that are told apart by their labels, and a network that writes them down.
// Thread-safety: as Network; what it has read is looked at after the run.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_READING_NETWORK_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_READING_NETWORK_H_

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "worker/data/dataset.h"
#include "worker/nn/network.h"

namespace gg {

// A network of one small block that writes down what it is shown; a sample's label is its number.
class ReadingNetwork final : public Network {
 public:
  ReadingNetwork(Device& device, int64_t batch_size)
      : full_batch_size_(batch_size), batch_size_(batch_size) {
    TensorInfo tensor;
    tensor.name = "weight";
    tensor.shape = {4};
    BlockInfo block;
    block.name = "layer";
    block.tensors.push_back(std::move(tensor));
    arena_ = ParamArena::Create(device, {block}, 0).value();
    stream_ = device.MakeStream().value();
  }
  ParamArena& arena() override { return *arena_; }
  Stream& stream() override { return *stream_; }
  int64_t batch_size() const override { return batch_size_; }
  int64_t full_batch_size() const override { return full_batch_size_; }
  absl::Status SetBatchSize(int64_t samples) override {
    batch_size_ = samples;
    return absl::OkStatus();
  }
  absl::StatusOr<LossResult> Forward(uint64_t step, ConstFlat x, Targets targets,
                                     BlockNeeded needed) override {
    const absl::Span<const int32_t> labels = targets.labels;
    EXPECT_EQ(std::ssize(labels), batch_size_);
    if (absl::Status status = needed(0); !status.ok()) return status;
    for (size_t i = 0; i < labels.size(); ++i) {
      // The pixels belong to the label: a sample is never torn.
      EXPECT_NEAR(x[i], static_cast<float>(labels[i] % 256) / 255.0f, 1e-6);
      read.push_back(labels[i]);
      steps.push_back(step);
    }
    return LossResult{1.0 * static_cast<double>(labels.size()), 0};
  }
  absl::Status Backward(GradientReady ready) override { return ready(0); }
  absl::StatusOr<LossResult> Evaluate(ConstFlat, Targets targets) override {
    const absl::Span<const int32_t> labels = targets.labels;
    return LossResult{1.0 * static_cast<double>(labels.size()), 0};
  }
  void ScaleLoss(const float*) override {}
  std::string PlanText() const override { return "no plan"; }
  absl::StatusOr<model::Graph> Snapshot() const override { return model::Graph(); }

  std::vector<int32_t> read;
  std::vector<uint64_t> steps;  // in which each of them was

 private:
  const int64_t full_batch_size_;
  int64_t batch_size_;
  std::unique_ptr<ParamArena> arena_;
  std::unique_ptr<Stream> stream_;
};

inline std::shared_ptr<const Dataset> NumberedDataset(int64_t count) {
  auto set = std::make_shared<MemoryDataset>();
  set->shape = {1, 1, 1};
  set->classes = count;
  for (int64_t i = 0; i < count; ++i) {
    set->labels.push_back(static_cast<int32_t>(i));
    set->pixels.push_back(static_cast<uint8_t>(i % 256));
  }
  return set;
}

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_READING_NETWORK_H_
