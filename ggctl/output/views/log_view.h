// SPDX-License-Identifier: Apache-2.0
//
// Lines of workers' logs as people and programs read them.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_LOG_VIEW_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_LOG_VIEW_H_

#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "gossipgrad/v1/job_service.pb.h"
#include "gossipgrad/v1/log.pb.h"

namespace gg {

struct LogStyle {
  bool json = false;  // an object a line, with everything; the rest does not count then
  bool times = false;
  bool names = false;  // of the workers, before their lines
  bool color = false;
};

struct WorkerLine {
  std::string worker_id;
  gossipgrad::v1::LogLine line;
};

class LogView {
 public:
  LogView(LogStyle style, std::ostream* out) : style_(style), out_(out) {}

  void Show(const WorkerLine& line);

 private:
  std::string Text(const WorkerLine& line);

  const LogStyle style_;
  std::ostream* const out_;
  int widest_ = 0;  // columns of a name so far
};

// A line that a script printed, as a terminal would leave it: the last state of a progress bar,
// without colors or other control characters.
std::string ScriptLineText(absl::string_view line);

// By time; those of one worker stay in their order.
void SortByTime(std::vector<WorkerLine>* lines);

// What the coordinator has noted of the job, as if it were lines of a worker of that name.
std::vector<WorkerLine> EventLines(const gossipgrad::v1::Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_VIEWS_LOG_VIEW_H_
