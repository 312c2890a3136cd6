// SPDX-License-Identifier: Apache-2.0
//
// Small jobs, whole, on the reference device where the spec names no other, several workers as threads over the in-process transport.
// Thread-safety: RunJob joins all its threads before it returns.
#ifndef GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_TRAINER_JOBS_H_
#define GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_TRAINER_JOBS_H_

#include <xxhash.h>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/unit/worker/train/borrowed_engine.h"
#include "worker/train/trainer.h"

namespace gg {

// As TrainingResult::model_checksum.
inline uint64_t WeightsChecksum(ConstFlat weights) {
  return XXH3_64bits(weights.data(), weights.size() * sizeof(float));
}

// Three epochs of an MLP on 256 synthetic samples.
JobSpec SmallJob();

class Recorder : public Reporter {
 public:
  void OnProgress(const TrainProgress& p) override {
    progress.push_back(p);
    if (on_progress) on_progress();
  }
  void OnEpoch(const EpochSummary& e) override { epochs.push_back(e); }
  void OnIncident(const PartnerIncident& i) override { incidents.push_back(i); }
  void OnBadRecord(uint64_t, const std::string& detail) override { ADD_FAILURE() << detail; }
  void OnRingTrouble(uint64_t, const absl::Status& why) override { troubles.push_back(why); }
  std::vector<absl::Status> troubles;
  std::vector<TrainProgress> progress;
  std::vector<EpochSummary> epochs;
  std::vector<PartnerIncident> incidents;
  std::function<void()> on_progress;
};

struct WorkerRun {
  // Before the run.
  std::string device_name = "reference";
  int threads = 1;  // of the device
  MetricSink* metrics = &NullMetricSink();
  // Of the run.
  std::unique_ptr<Device> device;  // outlives the links, which may still hold its buffers
  absl::Status status;
  TrainingResult result;
  Recorder recorder;
  std::vector<float> weights;
};

struct Data {
  std::shared_ptr<const Dataset> train, test;
};

Data Load(const JobSpec& spec);

// `batches` as ViewContext::batches.
std::unique_ptr<Network> Build(Device& device, const JobSpec& spec, Rank rank,
                               const std::vector<int64_t>& batches = {});

// One worker of a job of `size`; `group` may be null for a job of one. On run.device, or the reference device where that is null.
void RunOne(const JobSpec& spec, const Data& data, Rank rank, int size, PeerGroup* group,
            WorkerRun& run, const std::vector<int64_t>& batches = {},
            const std::vector<int64_t>& shares = {});

using MakeDeviceOf = std::function<std::unique_ptr<Device>(Rank)>;

// By rank. A failure of the test where a worker fails. Without `device_of` all have the reference device.
std::vector<WorkerRun> RunJob(const JobSpec& spec, int size,
                              const std::vector<int64_t>& batches = {},
                              const MakeDeviceOf& device_of = nullptr,
                              const std::vector<int64_t>& shares = {});

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_UNIT_WORKER_TRAIN_TRAINER_JOBS_H_
