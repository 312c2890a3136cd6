// SPDX-License-Identifier: Apache-2.0
//
// The address at which other workers reach this one: how it is chosen, and when it has changed.
// Thread-safety: reads of the system.
#ifndef GOSSIPGRAD_WORKER_DAEMON_OWN_ADDRESS_H_
#define GOSSIPGRAD_WORKER_DAEMON_OWN_ADDRESS_H_

#include <optional>
#include <string>
#include "absl/status/status.h"
#include "worker/daemon/flags.h"

namespace gg {

// Completes `listen`, `advertise_host` and what follows from them. May wait for a name service.
// kInvalidArgument names the flag.
absl::Status ChooseAddress(bool has_listen, WorkerFlags& flags);

class AddressWatch {
 public:
  explicit AddressWatch(WorkerFlags flags);

  // If the machine has another address in place of the worker's, the flags for that one.
  std::optional<WorkerFlags> Moved() const;

 private:
  const WorkerFlags flags_;
  std::string address_;
  std::string interface_;  // "" = the address is a name, loopback, or not of this machine
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_OWN_ADDRESS_H_
