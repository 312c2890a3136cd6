// SPDX-License-Identifier: Apache-2.0
//
// A worker's process in virtual time: the daemon's own way of doing jobs (worker/job/job_runner.h) behind a control stream that
// takes time and breaks. It keeps to what worker/control promises: it registers anew with its job, and says again what it has said.
//
// Thread-safety: as SimClock.
#ifndef GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_DAEMON_H_
#define GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_DAEMON_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include "gossipgrad/v1/worker_control.pb.h"
#include "tests/sim/cluster/control_plane.h"
#include "tests/sim/cluster/sim_fabric.h"
#include "tests/sim/cluster/wrong_clock.h"
#include "tests/support/sim_clock.h"
#include "worker/control/job_record.h"
#include "worker/job/job_runner.h"

namespace gg {

class SimDaemon {
 public:
  // All are borrowed. `incarnation` grows with each process of one id. `ahead`: what its own clock is off by.
  SimDaemon(SimClock& clock, SimFabric& fabric, ControlPlane& coordinator, std::string worker_id,
            uint64_t incarnation, absl::Duration ahead);
  ~SimDaemon();

  // A worker thread of the SimClock lives in here until Kill() or Close().
  void Serve();

  // kill -9: nothing that it would still say gets out. `told`: its peers notice at once.
  void Kill(bool told);
  // SIGTERM: it writes its replica where the job has checkpoints, tells the coordinator, if it has one, and ends.
  void Terminate();
  // SIGSTOP, and SIGCONT at `thaw`: its job and its control stream stand still, no connection breaks. Not while it is frozen.
  void FreezeUntil(absl::Time thaw);
  bool frozen() const { return own_clock_.frozen(); }
  void Close();  // the test is over
  // The control stream breaks; it is made again after a moment.
  void BreakStream();
  // The coordinator is not reached until then, nor does it reach this worker.
  void CutOffUntil(absl::Time until);

  const std::string& address() const { return address_; }
  std::string log() const { return log_text_; }

  // Told of each report that leaves the process.
  std::function<void(const gossipgrad::v1::WorkerMessage&)> on_report;
  // Told of each line that it logs while it lives.
  std::function<void(const std::string& address, absl::string_view message, LogFields)> on_log;

 private:
  class Port;
  using Message = gossipgrad::v1::WorkerMessage;

  // Runs `what` after the time that a message takes and after a freeze, unless the process has died by then.
  void Later(absl::Duration delay, std::function<void()> what);
  void Leave();
  void Connect();
  void Lost(uint64_t stream);
  void Take(uint64_t stream, const gossipgrad::v1::CoordinatorMessage& order);
  void Say(Message report);
  void Write(const Message& report);
  void Beat(uint64_t stream);

  SimClock& clock_;
  WrongClock own_clock_;
  ControlPlane& coordinator_;
  SimFabric& fabric_;
  const std::string worker_id_, address_;
  const uint64_t incarnation_;
  std::string log_text_;
  std::unique_ptr<Transport> transport_;
  std::unique_ptr<PrometheusSink> metrics_;
  std::unique_ptr<Logger> log_;
  std::unique_ptr<JobRunner> runner_;

  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  JobRecord record_;
  std::deque<Message> waiting_;
  uint64_t stream_ = 0;  // number of the standing one, or of the last
  bool standing_ = false, registered_ = false;
  bool leaves_after_job_ = false;
  ControlPlane::Stream session_;
  absl::Time cut_until_ = absl::InfinitePast();
};

}  // namespace gg

#endif  // GOSSIPGRAD_TESTS_SIM_CLUSTER_SIM_DAEMON_H_
