// SPDX-License-Identifier: Apache-2.0
//
// A host copy of the parameters whose learning rate is 0. The optimizer leaves them alone, but
// averages and lossy encodings round them; putting them back keeps them bit for bit.
// Errors: those of RangesOfParameters and of the device.
// Thread-safety: immutable.
#ifndef GOSSIPGRAD_WORKER_OPTIM_FROZEN_WEIGHTS_H_
#define GOSSIPGRAD_WORKER_OPTIM_FROZEN_WEIGHTS_H_

#include <cstddef>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "kernels/device.h"
#include "worker/nn/network.h"

namespace gg {

class FrozenWeights {
 public:
  static absl::StatusOr<FrozenWeights> Of(const OptimizerSpec& spec, Device& device,
                                          Network& network);

  // `network` has the same parameters, and nothing else is writing them.
  absl::Status Restore(Device& device, Network& network) const;

 private:
  std::map<size_t, std::vector<float>> values_;  // by offset in the arena
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_OPTIM_FROZEN_WEIGHTS_H_
