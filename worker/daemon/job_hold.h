// SPDX-License-Identifier: Apache-2.0
//
// Tells the coordinator which job this worker holds (gossipgrad.v1.Holding), and that it departs.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DAEMON_JOB_HOLD_H_
#define GOSSIPGRAD_WORKER_DAEMON_JOB_HOLD_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "core/sync.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {

class JobHold {
 public:
  // `send` only queues the message. It is called under a lock, which keeps the messages in order.
  explicit JobHold(std::function<void(gossipgrad::v1::WorkerMessage)> send)
      : send_(std::move(send)) {}

  void Begin(const gossipgrad::v1::Assign& assign);
  // Ends the hold that began with this view, unless a later one has replaced it.
  void End(uint64_t view);

  // Returns whether the worker holds a DDP job, and then announces that it is about to exit.
  bool DepartFromDdpJob(const std::string& reason);
  // Call it for each new control stream.
  void RepeatDeparture();

  std::string job_id();

 private:
  void SendHolding() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::function<void(gossipgrad::v1::WorkerMessage)> send_;
  Mutex mu_;  // Guards the rest.
  std::string job_id_;
  uint64_t view_ = 0;
  bool is_ddp_ = false;
  std::optional<gossipgrad::v1::WorkerMessage> departure_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_JOB_HOLD_H_
