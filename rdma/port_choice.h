// SPDX-License-Identifier: Apache-2.0
//
// Which port of which RDMA device a worker uses, and under which address of it.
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

struct PortWish {
  // A device ("mlx5_0"), a pattern of devices ("mlx5_*"), either with a port ("mlx5_0:2"); "" = any.
  std::string port = "";
  std::optional<DataAddress> data_address = std::nullopt;
  FabricSettings fabric = {};
};

struct ChosenPort {
  std::string device;
  PortDescription port;
  GidEntry gid;                               // zero: an InfiniBand port that lists none
  std::vector<std::string> passed_over = {};  // the others: "mlx5_1:1: the port is down"
  int rail = 0;                               // see ChoosePorts
  int pkey_index = 0;
  PortWish wish = {};  // that it was chosen by
};

// Of the active ports that `wish.port` allows, in this order: one with the data address itself; one with an address of its
// subnet; one of InfiniBand, which needs no IP address; and, only where `wish.port` names it, any that can be routed. Among
// equals the first. On Ethernet only RoCE v2 addresses of this network namespace count, unless
// `wish.fabric.gid_index` names another. An InfiniBand port must be in `wish.fabric.pkey`.
// kUnavailable, with a reason for each port: none fits.
absl::StatusOr<ChosenPort> ChoosePort(absl::Span<const DeviceDescription> devices,
                                      const PortWish& wish);

// The ports that one program uses side by side. Where `wish.port` is a pattern, all that fit and are on the same kind of network as
// the one above; else that one alone. The ports that a pattern names are counted by name, whether they can be used or
// not: `rail` is the place of each, so that two machines with the same devices meet on the same ones.
absl::StatusOr<std::vector<ChosenPort>> ChoosePorts(absl::Span<const DeviceDescription> devices,
                                                    const PortWish& wish);

// The same port after its addresses or keys have changed; `device` is its new description. It keeps
// its address unless that is gone or another fits better, and it keeps the IP version, which peers
// rely on. kUnavailable, with the reason: the port has no usable address.
absl::StatusOr<ChosenPort> ChooseAgain(DeviceDescription device, const ChosenPort& before);

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_RDMA_PORT_CHOICE_H_
