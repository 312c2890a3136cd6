// SPDX-License-Identifier: Apache-2.0
//
// What every verb works with: the two output streams, the terminals behind them, and the
// coordinator. Data goes to `out` and nothing else does; progress, hints, warnings and errors go to
// `err`. What job files, coordinators and workers wrote must not add lines or reach a terminal as
// control characters: Fail, Warn, Hint and PrintLine each write exactly one line.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_SESSION_H_
#define GOSSIPGRAD_GGCTL_CLIENT_SESSION_H_

#include <cstddef>
#include <ostream>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "ggctl/client/client.h"
#include "ggctl/exit_code.h"
#include "ggctl/output/terminal.h"

namespace gg {

inline constexpr char kDefaultServer[] = "127.0.0.1:7070";
// Nobody reads on, and a list of thousands hides the first.
inline constexpr size_t kMostProblemsShown = 50;

struct Session {
  std::ostream* out = nullptr;
  std::ostream* err = nullptr;
  Terminal out_terminal;
  Terminal err_terminal;
  std::string server = kDefaultServer;
  bool server_named = false;  // by --server, GGCTL_SERVER or a context
  absl::Duration request_timeout = absl::Seconds(10);
  std::string tls;  // folder with the user's certificate; "" = connections are not secured
  std::string contexts_file;              // ggctl/client/contexts.h; "" = none
  absl::Status connection;                // why none can be made: a context that cannot be used
  std::vector<std::string> command = {};  // the words after `--`, if the verb takes a command

  JobClient Client() const;

  // "error: ..." with the field violations of the server, if any, one a line; returns the exit
  // code.
  ExitCode Fail(const absl::Status& status);
  ExitCode Fail(ExitCode code, const std::string& message);
  // The same for a call about the job `name`: an unknown one gets a "did you mean".
  ExitCode FailForJob(JobClient* client, const std::string& name, const absl::Status& status);
  void Warn(const std::string& message);
  void Hint(const std::string& message);
  // "... and 7 more" after a list of `count` problems that was cut.
  void HintMore(size_t count);
  // Data for people; documents for programs go through ggctl/output/output.h. Print keeps line breaks, so
  // others' text in it must have passed Printable, Table, Fit or Wrapped.
  void Print(const std::string& text);
  void PrintLine(const std::string& line);
};

// The error of a call about the job `name`, as people need it: an unknown one with a "did you mean".
absl::Status AboutJob(JobClient* client, const std::string& name, const absl::Status& status);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_SESSION_H_
