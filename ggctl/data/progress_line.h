// SPDX-License-Identifier: Apache-2.0
//
// The progress of a long pass over records. A terminal gets one line that is redrawn; anything else
// gets a plain line every ten seconds. Short passes print nothing.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_GGCTL_DATA_PROGRESS_LINE_H_
#define GOSSIPGRAD_GGCTL_DATA_PROGRESS_LINE_H_

#include <cstdint>
#include <ostream>
#include <string>

#include "absl/time/time.h"
#include "core/clock.h"

namespace gg {

class RecordProgressLine {
 public:
  // `out` and `clock` outlive it. `action` is "Converted".
  RecordProgressLine(std::ostream& out, bool is_terminal, std::string action,
                     Clock& clock = RealClock());
  RecordProgressLine(const RecordProgressLine&) = delete;
  RecordProgressLine& operator=(const RecordProgressLine&) = delete;
  ~RecordProgressLine();  // erases the terminal's line

  void Update(int64_t done, int64_t total);

 private:
  std::ostream& out_;
  const bool is_terminal_;
  const std::string action_;
  Clock& clock_;
  absl::Time last_;
  bool drawn_ = false;
};

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_DATA_PROGRESS_LINE_H_
