// SPDX-License-Identifier: Apache-2.0
//
// How fast bytes move to a device and between two ends of a transport, in bytes per second. Each
// measurement takes a fraction of a second, after a warm-up, and compares the bytes that arrive.
// Errors: those of the device or the transport; kDataLoss: other bytes arrived than were sent.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_BANDWIDTH_H_
#define GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_BANDWIDTH_H_

#include <string>

#include "absl/status/statusor.h"
#include "kernels/device.h"

namespace gg {

struct CopyRates {
  double to_device = 0, to_host = 0;
};
// From and to pinned memory, as batches and messages travel.
absl::StatusOr<CopyRates> MeasureCopies(Device& device);

struct LinkRate {
  double bytes_per_second = 0;
  std::string path;  // as PeerGroup::DescribePeer
};
// Both ends are in this process. Without `shared_memory` they use TCP on loopback.
absl::StatusOr<LinkRate> MeasureLink(bool shared_memory);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_BANDWIDTH_H_
