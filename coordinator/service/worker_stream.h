// SPDX-License-Identifier: Apache-2.0
//
// The WorkerControl service: each control stream becomes inputs of the loop, each of the loop's
// commands a message. Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_WORKER_STREAM_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_WORKER_STREAM_H_

#include "coordinator/service/logs/log_desk.h"
#include "coordinator/service/loop.h"
#include "coordinator/service/probe_desk.h"
#include "gossipgrad/v1/worker_control.grpc.pb.h"

namespace gg {

class WorkerControlService final : public gossipgrad::v1::WorkerControl::CallbackService {
 public:
  // All are borrowed for the service's life.
  WorkerControlService(CoordinatorLoop* loop, ProbeDesk* probes, LogDesk* logs)
      : loop_(loop), probes_(probes), logs_(logs) {}

  grpc::ServerBidiReactor<gossipgrad::v1::WorkerMessage, gossipgrad::v1::CoordinatorMessage>*
  Connect(grpc::CallbackServerContext* context) override;

 private:
  CoordinatorLoop* const loop_;
  ProbeDesk* const probes_;
  LogDesk* const logs_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_WORKER_STREAM_H_
