// SPDX-License-Identifier: Apache-2.0
//
// `logs -f` for who waits for the job meanwhile.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_FOLLOW_LOGS_H_
#define GOSSIPGRAD_GGCTL_CLIENT_FOLLOW_LOGS_H_

#include <memory>
#include <ostream>
#include <thread>

#include "ggctl/client/client.h"
#include "ggctl/client/session.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// Shows what the workers of `job` log from its submission on, until it is over (verb_logs.cc).
ExitCode FollowLogs(Session& session, JobClient& client, const gossipgrad::v1::Job& job);

// The same in a thread of its own. Thread-safety: thread-compatible; the thread is private.
class LogsAside {
 public:
  LogsAside(const Session& session, const gossipgrad::v1::Job& job);
  ~LogsAside();  // ends it
  LogsAside(const LogsAside&) = delete;
  LogsAside& operator=(const LogsAside&) = delete;

  // Writes what has come since the last time.
  void Show();
  // Waits for the last lines, which come when the job is over, and writes them.
  void ShowRest();

 private:
  class Lines;

  const Session to_;
  const std::unique_ptr<Lines> out_lines_, err_lines_;
  std::ostream out_, err_;
  JobClient client_;
  std::thread thread_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_FOLLOW_LOGS_H_
