// SPDX-License-Identifier: Apache-2.0
//
// Which ports of which RDMA devices a worker uses, and under which of their addresses.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_RDMA_PORT_CHOICE_H_
#define GOSSIPGRAD_RDMA_PORT_CHOICE_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "rdma/devices.h"
#include "rdma/fabric_settings.h"

namespace gg::rdma {

// The ports that one worker can use side by side.
inline constexpr int kMaxRails = 6;

struct PortWish {
  std::string port = "";  // For PortList; "" allows any.
  std::optional<DataAddress> data_address = std::nullopt;
  FabricSettings fabric = {};
  std::vector<PciPlace> gpus = {};            // Those that the worker computes on.
  std::vector<PciPlace> installed_gpus = {};  // All of its machine.
};

struct ChosenPort {
  std::string device;
  PortDescription port;
  GidEntry gid;  // zero: an InfiniBand port that lists none
  std::string why_taken = "";
  std::vector<std::string> passed_over = {};  // all that are not used: "mlx5_1:1: the port is down"
  int rail = 0;                               // two workers connect their ports of the same rail
  int pkey_index = 0;
  PortWish wish = {};          // that it was chosen by
  std::string unmatched = "";  // names the entries of the list that match no device
};

// Returns the ports that a worker uses, by rail. All are on one kind of network.
//
// If `wish.port` names up to kMaxRails ports, they are taken, except slower ones that only a pattern
// matches. Their rails follow the order of their names, whether they can be used or not, so that
// machines with the same devices meet on the same. Otherwise the fastest usable ports win. Among
// them come first those beside any GPU, then the nearest to each of the worker's GPUs, and then those
// that fit the data address best.
//
// kUnavailable: no port can be used; it gives each one's reason. kInvalidArgument: a malformed list.
absl::StatusOr<std::vector<ChosenPort>> ChoosePorts(absl::Span<const DeviceDescription> devices,
                                                    const PortWish& wish);

// The same port after its addresses or keys have changed; `device` is its new description. It keeps
// its address unless that is gone or another fits better, and it keeps the IP version, which peers
// rely on. kUnavailable, with the reason: the port has no usable address.
absl::StatusOr<ChosenPort> ChooseAgain(DeviceDescription device, const ChosenPort& before);

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_PORT_CHOICE_H_
