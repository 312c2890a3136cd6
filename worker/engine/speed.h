// SPDX-License-Identifier: Apache-2.0
//
// How fast this worker trains, for spec.exchange.proportional_batches.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_ENGINE_SPEED_H_
#define GOSSIPGRAD_WORKER_ENGINE_SPEED_H_

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "core/clock.h"
#include "kernels/device.h"
#include "worker/data/sample_loader.h"
#include "worker/nn/network.h"

namespace gg {

// Samples per second of forward and backward passes over the first batch of `data`, taken over at least a second and
// ten steps after two that are not counted. Leaves weights and buffers as they are, overwrites gradients. Errors: those
// of the network and of SampleLoader; what `may_continue` says between two steps.
absl::StatusOr<double> MeasureSpeed(Device& device, Network& network, const Dataset& data,
                                    const SampleLoaderOptions& load, Clock& clock,
                                    absl::FunctionRef<absl::Status()> may_continue);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ENGINE_SPEED_H_
