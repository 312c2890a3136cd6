// SPDX-License-Identifier: Apache-2.0
//
// What the scripts of a local cluster print, read from their workers' log files (one JSON object a
// line). The files lose no line to a slow terminal, and outlive a worker that is killed.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_SCRIPT_CONSOLE_H_
#define GOSSIPGRAD_GGCTL_CLIENT_SCRIPT_CONSOLE_H_

#include <deque>
#include <fstream>
#include <ostream>
#include <string>
#include <vector>

#include "gossipgrad/v1/job.pb.h"

namespace gg {

class ScriptConsole {
 public:
  enum class Mode {
    kFirst,  // the lines of the lowest rank alive
    kAll,    // those of all workers, each after its worker's name
    kNone,
  };

  // The scripts' standard output goes to `out`, their standard error to `err`. Both outlive this.
  ScriptConsole(Mode mode, std::ostream* out, std::ostream* err)
      : mode_(mode), out_(out), err_(err) {}

  // The file exists.
  void AddWorker(const std::string& name, const std::string& log_path);

  // Shows new lines, but not so many that a flood delays Ctrl-C. `job` tells the ranks.
  void Show(const gossipgrad::v1::Job& job);
  // Shows all remaining lines, once the workers have ended.
  void ShowRest(const gossipgrad::v1::Job& job);

  // Shows the end of standard error of the worker that `job` failed for, or of those that it
  // succeeded without. Does not repeat what kFirst has shown.
  void ShowFailures(const gossipgrad::v1::Job& job);

 private:
  struct Source {
    std::string name;
    std::ifstream log;
    std::string partial;             // a line whose end is not written yet
    std::deque<std::string> errors;  // the last lines of standard error
    bool hid_errors = false;
  };

  // True at the end of the file.
  bool Read(Source& source);
  void Take(Source& source, const std::string& record);
  void ShowErrorsOf(const std::string& name);

  const Mode mode_;
  std::ostream* const out_;
  std::ostream* const err_;
  std::vector<Source> sources_;
  std::string first_;  // the worker of kFirst; "" while no rank is known
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_SCRIPT_CONSOLE_H_
