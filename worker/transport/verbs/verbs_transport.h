// SPDX-License-Identifier: Apache-2.0
//
// Links over RDMA verbs beside another transport: that one carries what a pair of workers agrees on, and the messages while
// there are no verbs between the two (docs/rdma.md).
//
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_VERBS_VERBS_TRANSPORT_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_VERBS_VERBS_TRANSPORT_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "rdma/completion.h"
#include "rdma/gpu_memory.h"
#include "rdma/port_choice.h"
#include "worker/transport/transport.h"
#include "worker/transport/verbs/pair_address.h"

namespace gg {

namespace rdma {
struct VerbsTable;
}  // namespace rdma

// From now on the messages between this worker and `peer` take another way, or other ports.
struct PairChange {
  enum class Way { kVerbs, kBase };
  std::string job_id;
  uint64_t view = 0;
  Rank peer = -1;
  Way way = Way::kBase;
  std::string reason;    // why not by verbs, or over which device
  uint32_t section = 0;  // of the view
  // Ports of this worker that kVerbs does without although both have them, each with the reason: "mlx5_1: the port of mlx5_1 is
  // down". "": all are used.
  std::string missing_ports = "";
  // The way stays kBase, because a retry has failed. A pair retries only when it has a message.
  bool failed_again = false;
};

struct VerbsTransportOptions {
  TransportOptions base = {};
  std::shared_ptr<const rdma::VerbsTable> verbs = nullptr;
  // As rdma::ChoosePorts has them. Two workers use the rails that both have, six at most, and deal out large messages to them.
  std::vector<rdma::ChosenPort> ports = {};

  enum class Polling {
    kAdaptive,  // for some microseconds after each completion, then it sleeps
    kBusy,      // always: one processor for the shortest delay
    kEvents,    // never
  };
  Polling polling = Polling::kAdaptive;

  // The device may write a message's bytes in any order, which some machines do faster. Safe here: nothing is read before the
  // completion that comes after the last of them.
  bool relaxed_ordering = false;

  size_t eager_bytes = 16 << 10;  // messages up to here travel with their header
  // Of each port, open at once; the one unused for longest makes room for another.
  int connections = 32;
  // Registered memory through which messages go whose own is not registered: so much for sending, and so much for receiving, of each
  // port.
  size_t staging_bytes = 8 << 20;
  absl::Duration connect_timeout = absl::Seconds(5);
  // A packet that is not acknowledged is sent again, six times; then the connection is over.
  absl::Duration ack_timeout = absl::Milliseconds(268);
  absl::Duration retry_after = absl::Seconds(30);  // that a pair which failed stays with the base

  // All run on the transport's thread and must not block.
  std::function<void(const PairChange&)> changed = nullptr;
  // Memory given to PeerGroup::Prepare could not be registered, once per transport: messages are copied. Says need and remedy.
  std::function<void(const absl::Status&)> not_registered = nullptr;
  // How messages reach the memory of this worker's GPU over one of its cards, once for each of them.
  std::function<void(const std::string& card, const rdma::GpuReach&)> gpu_reached = nullptr;
  // A work request has ended with this, other than by the end of its connection.
  std::function<void(rdma::WorkStatus)> request_failed = nullptr;
};

// `ports` is not empty. `base` outlives the transport, whose local_address() is that of `base`. Members of its views say in Member::rdma how their
// devices are reached (RdmaAddress). Errors: the device cannot be opened, or has too little; kResourceExhausted: the process may not
// lock the memory for staging.
absl::StatusOr<std::unique_ptr<Transport>> MakeVerbsTransport(Transport& base,
                                                              const VerbsTransportOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_VERBS_VERBS_TRANSPORT_H_
