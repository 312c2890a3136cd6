// SPDX-License-Identifier: Apache-2.0
#include "ggctl/data/progress_line.h"

#include <algorithm>
#include <utility>

namespace gg {
namespace {

constexpr char kEraseProgressLine[] = "\r\x1b[K";

}  // namespace

RecordProgressLine::RecordProgressLine(std::ostream& out, bool is_terminal, std::string action,
                                       Clock& clock)
    : out_(out),
      is_terminal_(is_terminal),
      action_(std::move(action)),
      clock_(clock),
      last_(clock.Now()) {}

RecordProgressLine::~RecordProgressLine() {
  if (drawn_ && is_terminal_) out_ << kEraseProgressLine << std::flush;
}

void RecordProgressLine::Update(int64_t done, int64_t total) {
  const absl::Time now = clock_.Now();
  if (now - last_ < (is_terminal_ ? absl::Milliseconds(200) : absl::Seconds(10))) return;
  last_ = now;
  drawn_ = true;
  out_ << (is_terminal_ ? kEraseProgressLine : "") << action_ << " " << done << " of " << total
       << " records (" << done * 100 / std::max<int64_t>(total, 1) << "%)"
       << (is_terminal_ ? "" : "\n") << std::flush;
}

}  // namespace gg
