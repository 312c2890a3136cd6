// SPDX-License-Identifier: Apache-2.0
//
// Sends the log lines of jobs to the coordinator, which stores them. They go in small batches, and only
// while the control stream has nothing else to send. If they pile up, the oldest are dropped.
// Thread-safety: thread-safe. It has a thread of its own, and logs nothing.
#ifndef GOSSIPGRAD_WORKER_DAEMON_LOG_SHIPPER_H_
#define GOSSIPGRAD_WORKER_DAEMON_LOG_SHIPPER_H_

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "core/clock.h"
#include "worker/daemon/log_reader.h"

namespace gg {

class LogShipper {
 public:
  explicit LogShipper(LogReader::Stream stream)
      : stream_(std::move(stream)), thread_([this] { Run(); }) {}
  ~LogShipper();

  // Takes the lines of this job from now on.
  void Begin(const gossipgrad::v1::Assign& assign);
  void Add(LogRecord line);
  // Queues all lines at once, so that they arrive before the next message.
  void Flush();
  // A new stream repeats the last lines, which the broken one may have lost.
  void SetConnected(bool is_connected);

 private:
  struct Source {
    std::string job_id;
    std::string token;
    bool only_trouble = false;  // Most members of a large job would all say the same.
  };
  struct Line {
    std::shared_ptr<const Source> source;
    LogRecord record;
  };

  void Run();
  std::optional<gossipgrad::v1::WorkerMessage> TakeBatch();

  const LogReader::Stream stream_;
  Mutex sending_;    // Keeps the batches in order. It is taken before the monitor.
  Monitor monitor_;  // Guards the rest.
  std::deque<std::shared_ptr<const Source>> sources_;  // The last jobs, the newest first.
  std::deque<Line> lines_;
  size_t sent_ = 0;  // So many of the first lines are kept only for a new stream.
  size_t bytes_ = 0;
  size_t dropped_ = 0;
  bool is_connected_ = false;
  bool is_ending_ = false;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_LOG_SHIPPER_H_
