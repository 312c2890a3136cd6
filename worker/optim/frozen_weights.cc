// SPDX-License-Identifier: Apache-2.0
#include "worker/optim/frozen_weights.h"

#include <utility>

#include "core/status.h"
#include "kernels/host_view.h"
#include "worker/optim/param_ranges.h"

namespace gg {

absl::StatusOr<FrozenWeights> FrozenWeights::Of(const OptimizerSpec& spec, Device& device,
                                                Network& network) {
  GG_ASSIGN_OR_RETURN(const auto ranges, RangesOfParameters(spec, network.arena()));
  FrozenWeights frozen;
  for (const ParamRange& range : Joined(ranges)) {
    if (range.rate_factor != 0) continue;
    const ConstFlat weights = network.arena().weights().subspan(range.offset, range.count);
    GG_ASSIGN_OR_RETURN(HostView view, HostView::Of(device, network.stream(), weights));
    frozen.values_[range.offset] = std::move(view).Take();
  }
  return frozen;
}

absl::Status FrozenWeights::Restore(Device& device, Network& network) const {
  for (const auto& [offset, values] : values_) {
    GG_RETURN_IF_ERROR(device.CopyBytes(network.stream(), values.data(),
                                        network.arena().weights().data() + offset,
                                        values.size() * sizeof(float)));
  }
  return network.stream().Synchronize();
}

}  // namespace gg
