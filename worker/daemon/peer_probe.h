// SPDX-License-Identifier: Apache-2.0
//
// Answers the coordinator's question which other workers can be reached from here (`ggctl doctor --server`), on a thread of its
// own, beside whatever job there is. Thread-safety: thread-safe; Take never blocks.
#ifndef GOSSIPGRAD_WORKER_DAEMON_PEER_PROBE_H_
#define GOSSIPGRAD_WORKER_DAEMON_PEER_PROBE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "absl/time/time.h"
#include "core/clock.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "security/grpc/tls.h"

namespace gg {

class PeerProbe {
 public:
  using Send = std::function<void(gossipgrad::v1::WorkerMessage)>;

  // `own_address` is what this worker published; `tls` null: its connections are not secured. `send` is called on the private thread.
  // While `may_measure` holds, it also fills its longest link for some seconds, to measure it.
  PeerProbe(
      std::string own_address, std::shared_ptr<const Tls> tls, Send send,
      std::function<bool()> may_measure = [] { return false; });
  ~PeerProbe();  // within a fraction of a second

  // A newer order ends the one at hand, for whose answer nobody waits any more.
  void Take(gossipgrad::v1::Probe order);

 private:
  struct Order {
    gossipgrad::v1::Probe probe;
    absl::Time received;  // by the wall clock
  };

  void Run();
  void Answer(const Order& order);

  const std::string own_address_;
  const std::shared_ptr<const Tls> tls_;
  const Send send_;
  const std::function<bool()> may_measure_;
  Monitor monitor_;
  std::optional<Order> next_ ABSL_GUARDED_BY(monitor_.mu);
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_PEER_PROBE_H_
