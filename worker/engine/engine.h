// SPDX-License-Identifier: Apache-2.0
//
// The built-in engine as a workload: a network of the zoo or of an ONNX file, and the data that it
// trains on. Thread-safety: as Workload.
#ifndef GOSSIPGRAD_WORKER_ENGINE_ENGINE_H_
#define GOSSIPGRAD_WORKER_ENGINE_ENGINE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "model/package/trained_model.h"
#include "worker/data/formats/open_data.h"
#include "worker/engine/engine_stepper.h"
#include "worker/nn/models/model_file.h"
#include "worker/train/workload.h"

namespace gg {

DataType PrecisionOf(const TrainSpec& spec);
// kInvalidArgument: `device` does not compute in the precision of the job.
absl::Status CheckPrecision(const TrainSpec& spec, const Device& device);

struct EngineOptions {
  JobSpec spec;
  OpenedData data;
  Device* device = nullptr;                         // outlives the engine
  Rank rank = 0;                                    // separates what dropout draws
  std::function<void()> on_thread_start = nullptr;  // as in SampleLoaderOptions
  std::function<void(Network&)> on_finished = nullptr;
};

class Engine final : public Workload {
 public:
  // With fresh weights. Errors: those of the file, the network and the device's precision.
  static absl::StatusOr<std::unique_ptr<Engine>> Make(EngineOptions options);

  Network& network() { return *network_; }
  const ModelFile& file() const { return file_; }

  Device& device() override { return *o_.device; }
  ParamArena& arena() override { return network_->arena(); }
  Stream& stream() override { return network_->stream(); }
  int64_t samples() const override { return o_.data.train->size(); }
  int64_t batch_size() const override { return network_->full_batch_size(); }
  ShareRule share_rule() const override;
  absl::Status TakeShare(int64_t samples) override;
  WorkloadFacts facts() const override { return facts_; }

  absl::StatusOr<TrainingPlan> Plan(const std::vector<int64_t>& samples) const override;
  absl::StatusOr<std::unique_ptr<Stepper>> MakeStepper(const StepperContext& context) override;

  absl::StatusOr<ReplicaSnapshot> Snapshot() override;
  absl::Status CheckStored(const StoredReplica& stored) override;
  absl::StatusOr<std::vector<std::string>> Restore(const StoredReplica& stored,
                                                   uint64_t& updates) override;

  absl::Status CheckOutput() override;
  absl::Status WriteOutput(const std::string& path) override;

  absl::Status FitBatchToSpeed(Clock& clock, const std::function<absl::Status()>& may_continue,
                               const ChooseBatch& choose) override;

 private:
  explicit Engine(EngineOptions options) : o_(std::move(options)) {}
  absl::Status Build();
  // With fresh weights.
  absl::Status MakeNetworkFor(int64_t batch_size);
  int64_t LeastBatch() const;
  absl::StatusOr<Recipe> RecipeFor(const model::Graph& graph);
  absl::Status LoadFile();
  std::shared_ptr<const model::Graph> StartingModel() const;
  model::Interface InterfaceOfRun() const;
  absl::StatusOr<model::TrainedModel> Exported() const;

  const EngineOptions o_;
  const JobSpec& spec_ = o_.spec;
  const std::shared_ptr<BadRecords> bad_records_ = std::make_shared<BadRecords>(spec_.data);
  // The model's file may change the numbers of the classes, and add its scaling.
  OpenedData data_ = o_.data;
  DataSpec data_spec_ = spec_.data;
  InputShape input_ = {};  // after the transforms
  ModelFile file_;         // without its graph where the network is made only once
  std::unique_ptr<Network> network_;
  FrozenWeights frozen_;
  BestEpoch best_;
  WorkloadFacts facts_;  // of the initial weights
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_ENGINE_H_
