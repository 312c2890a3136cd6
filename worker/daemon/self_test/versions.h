// SPDX-License-Identifier: Apache-2.0
//
// The libraries and GPUs that this program finds, for a bug report. It opens the libraries itself,
// so that it answers also where no device can be made.
// Thread-safety: thread-safe. A call may hang where a GPU is out of order.
#ifndef GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_VERSIONS_H_
#define GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_VERSIONS_H_

#include <map>
#include <string>
#include <vector>

namespace gg {

// By component; "none" for one that is missing.
std::map<std::string, std::string> ReadVersions();

struct GpuInventory {
  std::vector<std::string> names;  // as NVML lists them
  std::vector<std::string> ids;    // of those that can compute, for CUDA_VISIBLE_DEVICES
};
GpuInventory ReadGpuInventory();

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_SELF_TEST_VERSIONS_H_
