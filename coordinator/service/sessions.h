// SPDX-License-Identifier: Apache-2.0
//
// The open control streams, and the commands on their way to them. Each worker gets its commands in
// order. A message is built only when its turn comes: a command to thousands of workers goes out in
// slices between which the loop answers others, and few large views are in memory at a time.
// Thread-safety: for the loop thread.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_SESSIONS_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_SESSIONS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "coordinator/service/ports.h"
#include "coordinator/service/report_rate.h"
#include "coordinator/service/wire_view.h"
#include "coordinator/state/command.h"
#include "core/clock.h"

namespace gg {

class FileStore;
class JobSecrets;

class Sessions {
 public:
  // `clock` outlives the object.
  Sessions(std::string coordinator_id, const Grant& grant, Clock* clock,
           const FileStore* files = nullptr, const JobSecrets* secrets = nullptr)
      : coordinator_id_(std::move(coordinator_id)),
        grant_(grant),
        clock_(clock),
        files_(files),
        secrets_(secrets) {}

  size_t size() const { return sessions_.size(); }
  void Open(uint64_t number, std::shared_ptr<WorkerPort> port, absl::Time now);
  void Close(uint64_t number) { sessions_.erase(number); }

  // Sessions that are gone get nothing, here and below.
  void SetRecipient(uint64_t number, ViewRecipient recipient);
  // `view`: that of an Assign or NewView, else null. A HangUp drops what still waits.
  void Carry(const Command& command, std::shared_ptr<WireView> view);
  // At once, ahead of waiting commands.
  void Send(uint64_t number, gossipgrad::v1::CoordinatorMessage message);
  // Tells all that are registered, and those that register from now on.
  void SetGrant(const Grant& grant);
  // Tells the worker how often to report its metrics. Zero stops the reports.
  void RequestMetrics(uint64_t number, absl::Duration interval);

  // Once per round of the loop: sends a slice of what waits. Returns by when to call it again.
  absl::Time Flush();

  void DropUnregistered(absl::Time now, absl::Duration timeout);
  void HangUpAll(const absl::Status& why);

 private:
  struct Order {
    Command::Body body;
    std::shared_ptr<WireView> view;
  };
  struct Session {
    std::shared_ptr<WorkerPort> port;
    absl::Time opened;
    bool registered = false;
    absl::Duration metrics_interval = absl::ZeroDuration();
    ViewRecipient recipient = {};
    std::list<Order> waiting = {};
  };
  // A large view that its port has not written yet.
  struct InFlight {
    std::shared_ptr<WorkerPort> port;
    size_t bytes = 0;
    absl::Time since;
  };

  void Submit(uint64_t number, Session& session, Order order);
  void Deliver(Session& session, const Order& order);
  gossipgrad::v1::CoordinatorMessage MessageFor(Session& session, const Order& order) const;

  const std::string coordinator_id_;
  Grant grant_;
  Clock* const clock_;
  const FileStore* const files_;     // null: the coordinator keeps none
  const JobSecrets* const secrets_;  // may be null
  std::map<uint64_t, Session> sessions_;
  std::deque<uint64_t> turns_;  // a session's number for each of its waiting orders
  std::vector<InFlight> in_flight_;
  size_t in_flight_bytes_ = 0;
  absl::Duration spent_;  // on sending, in this round
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_SESSIONS_H_
