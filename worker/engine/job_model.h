// SPDX-License-Identifier: Apache-2.0
//
// The data that a job trains on and the network that it trains, as this worker has them in every view of the job.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_ENGINE_JOB_MODEL_H_
#define GOSSIPGRAD_WORKER_ENGINE_JOB_MODEL_H_

#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/ids.h"
#include "core/spec/job_spec.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "kernels/device.h"
#include "worker/data/formats/open_data.h"
#include "worker/nn/models/model_file.h"
#include "worker/nn/network.h"
#include "worker/optim/frozen_weights.h"

namespace gg {

class JobModel {
 public:
  // With fresh weights, for batches of the size that the job names. `rank` separates what dropout draws. `device` outlives the
  // model. Errors: those of the file, the network and the device's precision.
  static absl::StatusOr<JobModel> Make(const JobSpec& spec, OpenedData data, Device& device,
                                       Rank rank);

  // The network for batches of another size, with fresh weights. Only where the batches of the job are proportional to speed.
  absl::Status MakeAnew(int64_t batch_size);

  Network& network() { return *network_; }
  const OpenedData& data() const { return data_; }
  const FrozenWeights& frozen() const { return frozen_; }
  const ModelFile& file() const { return file_; }
  int64_t least_batch() const;  // that the network can be trained with

  // Fingerprints and sizes of what is to be equal on all members; before the first step.
  absl::Status Describe(gossipgrad::v1::Prepared* prepared);

  // Whether the trained model can be written where the job says.
  absl::Status CheckOutput() const;
  absl::Status WriteOutput() const;

 private:
  JobModel(const JobSpec& spec, OpenedData data, Device& device, Rank rank);

  absl::StatusOr<model::Graph> Exported() const;

  JobSpec spec_;
  OpenedData data_;
  InputShape input_ = {};  // after the transforms
  Device* device_;
  Rank rank_;
  ModelFile file_;  // without its graph where the network is made but once
  std::unique_ptr<Network> network_;
  FrozenWeights frozen_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_JOB_MODEL_H_
