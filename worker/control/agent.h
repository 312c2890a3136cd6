// SPDX-License-Identifier: Apache-2.0
//
// The worker's side of the control stream: finds the coordinator, registers, sends heartbeats and
// reports, and passes orders on. A broken stream is made again with growing pauses. It registers with
// the job that it has, and says again what it has said of that (job_record.h). When the coordinator stays
// away for longer than the time-out, the agent gives up and says so once; not while there is a job that
// trains, and a hundred times later where one has finished and nobody knows.
// Thread-safety: thread-safe. Two private threads: one reads, one writes. The handler runs on the
// reading one.
#ifndef GOSSIPGRAD_WORKER_CONTROL_AGENT_H_
#define GOSSIPGRAD_WORKER_CONTROL_AGENT_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "core/clock.h"
#include "core/metrics/sink.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "worker/control/backoff.h"

namespace gg {

class Tls;

// What the coordinator orders. Must not block: the stream is not read meanwhile. May call
// Agent::Send. Views arrive with their members, however they were packed.
class ControlHandler {
 public:
  virtual ~ControlHandler() = default;
  // Also on a standing stream, when the lease changes.
  virtual void OnRegistered(const gossipgrad::v1::Registered& registered) = 0;
  virtual void OnReady() {}
  virtual void OnFindCheckpoint(const gossipgrad::v1::FindCheckpoint&) {}
  virtual void OnCheckpointTaken(const gossipgrad::v1::CheckpointTaken&) {}
  virtual void OnAnnounce(const gossipgrad::v1::Announce&) {}
  virtual void OnAssign(const gossipgrad::v1::Assign& assign) = 0;
  virtual void OnBegin(const gossipgrad::v1::Begin& begin) = 0;
  virtual void OnNewView(const gossipgrad::v1::NewView& order) = 0;
  virtual void OnWriteModel(const gossipgrad::v1::WriteModel& order) = 0;
  virtual void OnStop(const gossipgrad::v1::Stop& stop) = 0;
  virtual void OnProbe(const gossipgrad::v1::Probe& probe) = 0;
  virtual void OnReadLog(const gossipgrad::v1::ReadLog& order) = 0;
  // The stream broke, another process holds this worker's id, or one end does not accept the other's certificate; the agent tries
  // again.
  virtual void OnDisconnected(const absl::Status& why) = 0;
  // Last call. kUnavailable: there was no place at the coordinator for longer than the time-out.
  // Any other code: it refuses this worker, and trying again would not help.
  virtual void OnGivenUp(const absl::Status& why) = 0;
};

struct AgentOptions {
  std::string coordinator;         // HOST:PORT
  std::shared_ptr<const Tls> tls;  // null: the connection is not secured
  // Sent first on each stream; protocol_version, job and view are filled in.
  gossipgrad::v1::Register registration;
  std::function<std::vector<std::string>()> saved_jobs = nullptr;  // asked for each registration
  std::function<std::string()> held_job = nullptr;                 // likewise
  // Returns WorkerMetrics.report, as often as the coordinator asks. It runs on a third thread, so a
  // slow GPU driver delays no heartbeat.
  std::function<std::string()> metrics_report = nullptr;
  absl::Duration timeout = absl::Seconds(30);  // how long a coordinator may be away, without a job
  absl::Duration answer_timeout = absl::Seconds(10);  // from connecting to being registered
  BackoffOptions backoff;
};

class Agent {
 public:
  // Starts at once. `handler`, `clock` and `metrics` must outlive the agent. Ending the agent cuts
  // the stream.
  static std::unique_ptr<Agent> Start(AgentOptions options, ControlHandler& handler, Clock& clock,
                                      MetricSink& metrics);
  virtual ~Agent() = default;

  // Queues a message; never blocks. Kept over a reconnection, and may come twice.
  virtual void Send(gossipgrad::v1::WorkerMessage message) = 0;

  virtual bool sending() const = 0;  // messages wait for their turn on the stream, or for a stream
  virtual bool connected() const = 0;  // registered on a standing stream

  // Says good-bye and ends the stream, by `deadline` at the latest. Nothing is sent afterwards.
  virtual void Leave(const std::string& reason, absl::Time deadline) = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CONTROL_AGENT_H_
