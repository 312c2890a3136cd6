// SPDX-License-Identifier: Apache-2.0
//
// The first of the ports that ChoosePorts takes.
// Thread-safety: a pure function.
#ifndef GOSSIPGRAD_TESTS_SUPPORT_FIRST_PORT_H_
#define GOSSIPGRAD_TESTS_SUPPORT_FIRST_PORT_H_

#include <utility>
#include <vector>

#include "core/status.h"
#include "rdma/port_choice.h"

namespace gg::rdma {

inline absl::StatusOr<ChosenPort> ChoosePort(absl::Span<const DeviceDescription> devices,
                                             const PortWish& wish) {
  GG_ASSIGN_OR_RETURN(std::vector<ChosenPort> ports, ChoosePorts(devices, wish));
  return std::move(ports.front());
}

}  // namespace gg::rdma

#endif  // GOSSIPGRAD_TESTS_SUPPORT_FIRST_PORT_H_
