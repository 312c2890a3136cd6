// SPDX-License-Identifier: Apache-2.0
//
// Networks of the zoo as scripts/goldens/layers.py begins with them, so that what they compute can be compared with PyTorch's.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_TESTS_NUMERIC_GOLDEN_GRAPH_H_
#define GOSSIPGRAD_TESTS_NUMERIC_GOLDEN_GRAPH_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kernels/device.h"
#include "model/zoo/zoo.h"
#include "worker/arena/param_arena.h"
#include "worker/nn/network.h"

namespace gg {

// With weights within sqrt(3 / fan-in) times `gain`, running statistics that are not those of a new network, and without
// dropout. Errors: those of the zoo and of MakePlannedNetwork.
absl::StatusOr<std::unique_ptr<Network>> MakeGoldenNetwork(Device& device, absl::string_view name,
                                                           const model::ZooOptions& options,
                                                           int64_t batch, double gain = 1);

// The classes of a batch's samples.
std::vector<int32_t> GoldenLabels(int64_t batch);

void ForEachTensor(const ParamArena& arena, absl::FunctionRef<void(const TensorInfo&)> fn);

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_NUMERIC_GOLDEN_GRAPH_H_
