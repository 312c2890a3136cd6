// SPDX-License-Identifier: Apache-2.0
//
// Keeps torch's process group off the internet. torch neither encrypts nor authenticates, which
// would undo a cluster's TLS.
// Thread-safety: thread-safe. It may wait for a name service.
#ifndef GOSSIPGRAD_WORKER_DDP_PRIVATE_NETWORK_H_
#define GOSSIPGRAD_WORKER_DDP_PRIVATE_NETWORK_H_

#include <string>
#include <vector>

#include "absl/status/status.h"

namespace gg {

// With the value 1, in the job or at the worker, public addresses count as private.
inline constexpr char kTrustNetworkVariable[] = "GOSSIPGRAD_TRUST_NETWORK";

// `hosts` has the address or name of each member, by rank.
// kFailedPrecondition, with the remedy: they are not all the same, and one has a public address.
absl::Status CheckPrivateNetwork(const std::vector<std::string>& hosts);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DDP_PRIVATE_NETWORK_H_
