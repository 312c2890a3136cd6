// SPDX-License-Identifier: Apache-2.0
//
// Numbers with units as people type them: "10 Gbit/s", "1.25GB/s", "50 us", "30 days", "5%", "25.6M".
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_SIMULATOR_QUANTITY_H_
#define GOSSIPGRAD_GGCTL_SIMULATOR_QUANTITY_H_

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg::simulator {

enum class Quantity {
  kNumber,     // may end in k, M, B or G, T
  kShare,      // 0.05 or 5%
  kFactor,     // 2 or 2x
  kDuration,   // in seconds
  kBandwidth,  // in bytes per second
  kFlops,      // in FLOP/s
};

// A finite value. kInvalidArgument, with a message that completes "network.latency: ", also for a
// duration or bandwidth without a unit, and for text that has two readings.
absl::StatusOr<double> ParseQuantity(absl::string_view text, Quantity quantity);

}  // namespace gg::simulator

#endif  // GOSSIPGRAD_GGCTL_SIMULATOR_QUANTITY_H_
