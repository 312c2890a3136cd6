// SPDX-License-Identifier: Apache-2.0
//
// Answers the coordinator's questions for this worker's last lines of log (`ggctl logs`), on a thread of its own. What the control stream
// cannot take waits in the log's memory, and is lost there when newer lines need its place: neither training nor other reports wait for it.
// Thread-safety: thread-safe; the orders never block.
#ifndef GOSSIPGRAD_WORKER_DAEMON_LOG_READER_H_
#define GOSSIPGRAD_WORKER_DAEMON_LOG_READER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <thread>

#include "core/clock.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "telemetry/log_memory.h"

namespace gg {

void WriteLogLine(const LogRecord& line, gossipgrad::v1::LogLine* out);

class LogReader {
 public:
  struct Stream {
    std::function<void(gossipgrad::v1::WorkerMessage)> send;
    std::function<bool()> busy;  // whether it has something to send still
  };
  // `memory` outlives the reader. `stream` is called on the private thread.
  LogReader(const LogMemory& memory, Stream stream);
  ~LogReader();

  void Take(const gossipgrad::v1::ReadLog& order);
  // The control stream broke: nobody waits for answers any more.
  void ForgetAll();

 private:
  struct Reading {
    LogFilter filter;
    uint64_t next = 0;  // line
    bool follows = false;
  };

  void Run();
  // One part for each who wants more; whether somebody wants more still.
  bool AnswerAll();

  const LogMemory& memory_;
  const Stream stream_;
  Monitor monitor_;
  std::map<uint64_t, Reading> readings_ ABSL_GUARDED_BY(monitor_.mu);  // by number of the question
  bool news_ ABSL_GUARDED_BY(monitor_.mu) = false;
  bool ending_ ABSL_GUARDED_BY(monitor_.mu) = false;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_LOG_READER_H_
