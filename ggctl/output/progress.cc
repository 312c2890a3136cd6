// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/progress.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "core/checkpoint_left_out.h"
#include "ggctl/exit_code.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/cells.h"
#include "ggctl/output/format.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/job_numbers.h"
#include "ggctl/output/views/job_workers.h"
#include "ggctl/output/views/script_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr absl::Duration kFrameInterval = absl::Milliseconds(100);
constexpr absl::Duration kLineInterval = absl::Seconds(5);
constexpr int kLeastColumns = 20;
constexpr absl::Duration kStalledAfter = absl::Seconds(10);
// Before this share of the steps is done the estimate still moves a lot.
constexpr double kStableShare = 0.05;

double Share(const v1::JobProgress& p) {
  if (p.total_steps() == 0) return 0;
  return std::clamp(static_cast<double>(p.step()) / static_cast<double>(p.total_steps()), 0.0, 1.0);
}

std::string Eta(const v1::JobProgress& p) {
  if (p.eta_seconds() < 0) return "-";
  return absl::StrCat(Share(p) < kStableShare ? "~" : "", ShortDuration(p.eta_seconds()));
}

std::string EpochText(const v1::Job& job) {
  const v1::JobProgress& p = job.progress();
  return absl::StrFormat("%s %.1f/%d", EpochWord(job), p.epoch(), p.total_epochs());
}

std::string StepText(const v1::JobProgress& p) {
  return absl::StrCat("step ", p.step(),
                      p.total_steps() > 0 ? absl::StrCat("/", p.total_steps()) : "");
}

std::vector<std::string> ProgressFacts(const v1::Job& job) {
  const v1::JobProgress& p = job.progress();
  std::vector<std::string> facts;
  for (const JobNumber& number : NumbersOf(job)) facts.push_back(number.name + " " + number.text);
  facts.push_back(ThroughputText(job, p.samples_per_second()));
  facts.push_back(absl::StrCat("exposed communication ", Percent(ExposedRatio(p))));
  if (p.ring_wait_ratio() > 0)
    facts.push_back(absl::StrCat("sample ring wait ", Percent(p.ring_wait_ratio())));
  if (!RunsDdp(job) || (HasKnownLength(job) && p.eta_seconds() >= 0))
    facts.push_back(absl::StrCat("ETA ", Eta(p)));
  for (const auto& [name, value] : DdpFacts(job, absl::Now()))
    facts.push_back(absl::StrCat(name, " ", value));
  return facts;
}

// `first` and `facts`, plain ASCII, on as few lines as hold them: a narrow terminal shows all of
// them too.
std::vector<std::string> Flow(const std::string& first, const std::vector<std::string>& facts,
                              int columns) {
  std::vector<std::string> lines = {first};
  for (const std::string& fact : facts) {
    std::string& line = lines.back();
    if (line.empty()) {
      line = fact;
    } else if (static_cast<int>(line.size() + 2 + fact.size()) <= columns) {
      absl::StrAppend(&line, "  ", fact);
    } else {
      lines.push_back(fact);
    }
  }
  for (std::string& line : lines) line = Fit(line, columns);
  return lines;
}

const char* StateColor(v1::JobState state) {
  switch (state) {
    case v1::JOB_STATE_SUCCEEDED:
      return "\x1b[1;32m";
    case v1::JOB_STATE_FAILED:
      return "\x1b[1;31m";
    case v1::JOB_STATE_CANCELLED:
    case v1::JOB_STATE_PAUSED:
      return "\x1b[1;33m";
    default:
      return "\x1b[1;36m";
  }
}

bool Trains(v1::JobState state) {
  return state == v1::JOB_STATE_RUNNING || state == v1::JOB_STATE_COMPLETING;
}

// These change what the result means or how long it takes, so they must not wait for
// `ggctl describe`.
constexpr absl::string_view kUrgentReasons[] = {
    "ResumeChanged", "BadRecord",        "DataWarning",   "Straggler",       "StragglerRecovered",
    "Shares",        "SetAside",         "ExchangeTuned", "LinkBound",       "HybridGroups",
    "ScriptWarning", "CheckpointFailed", "Restarted",     "SaveUnconfirmed", "Stalled",
    "NeverSaved",    "StartedOver",      "Resized",       "RestartPlanned"};

// Those events of a job, each once.
class UrgentEvents {
 public:
  // Whole lines; "" if nothing is new.
  std::string Take(const v1::Job& job) {
    std::string lines;
    std::set<std::string> present;
    for (const v1::JobEvent& event : job.events()) {
      if (std::ranges::count(kUrgentReasons, event.reason()) == 0) continue;
      if (absl::EndsWith(event.message(), kCheckpointLeftOut)) continue;  // the disk is only busy
      const std::string line =
          absl::StrCat(event.type() == "Normal" ? "note: " : "warning: ", event.reason(), ": ",
                       Printable(event.message()), "\n");
      if (present.insert(line).second && !shown_.contains(line)) lines += line;
    }
    shown_ = std::move(present);
    return lines;
  }

 private:
  std::set<std::string> shown_;  // bounded, as the job's events are
};

class PlainView : public ProgressView {
 public:
  explicit PlainView(std::ostream* err) : err_(err) {}

  void Update(const v1::Job& job, absl::Time now) override {
    *err_ << warnings_.Take(job) << std::flush;
    Print(job, now);
  }
  // The line of progress alone, if one is due.
  void Print(const v1::Job& job, absl::Time now) {
    const bool new_state =
        job.state() != state_ || (job.state() == v1::JOB_STATE_PENDING && job.reason() != reason_);
    const int64_t epoch = static_cast<int64_t>(job.progress().epoch());
    const bool trains = Trains(job.state());
    const bool due =
        trains && job.progress().step() > 0 && (epoch != epoch_ || now - printed_ >= kLineInterval);
    if (!new_state && !due) return;
    state_ = job.state();
    reason_ = job.reason();
    epoch_ = epoch;
    printed_ = now;
    *err_ << RenderLine(job) << std::endl;
  }
  void Tick(absl::Time) override {}
  void Finish() override {}

 private:
  std::ostream* const err_;
  UrgentEvents warnings_;
  v1::JobState state_ = v1::JOB_STATE_UNSPECIFIED;
  std::string reason_;
  int64_t epoch_ = 0;
  absl::Time printed_ = absl::InfinitePast();
};

class TerminalView : public ProgressView {
 public:
  TerminalView(const Terminal& terminal, std::ostream* err)
      : terminal_(terminal), err_(err), plain_(err) {}

  void Update(const v1::Job& job, absl::Time now) override {
    if (job.progress().step() != job_.progress().step() || job.state() != job_.state())
      advanced_ = now;
    const bool new_state = job.state() != job_.state();
    job_ = job;
    seen_ = true;
    const bool narrow = Narrow();
    const std::string warnings = warnings_.Take(job);
    if (!warnings.empty()) {
      // They take the place of the block, which is drawn again below them.
      if (lines_ > 0) *err_ << "\x1b[" << lines_ << "A\r\x1b[J";
      *err_ << warnings << std::flush;
      lines_ = 0;
    }
    if (narrow) return plain_.Print(job, now);
    if (new_state || !warnings.empty() || now - drawn_ >= kFrameInterval) Draw(now);
  }
  void Tick(absl::Time now) override {
    if (seen_ && !Narrow() && now - drawn_ >= kFrameInterval) Draw(now);
  }
  void Finish() override {
    if (seen_ && !Narrow()) Draw(drawn_);
    lines_ = 0;
    seen_ = false;
  }

 private:
  // Too narrow for a block to say anything. The window may change while the job runs.
  bool Narrow() {
    if (terminal_.Width() >= kLeastColumns) return false;
    lines_ = 0;  // of a wider block nothing is where it was
    return true;
  }

  void Draw(absl::Time now) {
    FrameStyle style;
    style.width = terminal_.Width();
    style.utf8 = terminal_.utf8;
    style.color = terminal_.color;
    if (Trains(job_.state()) && now - advanced_ >= kStalledAfter) {
      style.stalled_seconds = absl::ToDoubleSeconds(now - advanced_);
    }
    const std::vector<std::string> lines = RenderFrame(job_, style);
    // One write, each line overwritten in place and its rest erased: no frame in which the block is
    // gone.
    std::string out = lines_ > 0 ? absl::StrCat("\x1b[", lines_, "A\r") : "\r";
    for (const std::string& line : lines) absl::StrAppend(&out, line, "\x1b[K\n");
    absl::StrAppend(&out, "\x1b[J");
    *err_ << out << std::flush;
    lines_ = static_cast<int>(lines.size());
    drawn_ = now;
  }

  const Terminal terminal_;
  std::ostream* const err_;
  PlainView plain_;
  UrgentEvents warnings_;
  v1::Job job_;
  bool seen_ = false;
  int lines_ = 0;  // of the frame on the screen
  absl::Time drawn_ = absl::InfinitePast();
  absl::Time advanced_ = absl::InfinitePast();
};

}  // namespace

std::vector<std::string> RenderFrame(const v1::Job& job, const FrameStyle& style) {
  const v1::JobProgress& p = job.progress();
  const int columns = std::max(1, style.width - 1);
  const std::string state = StateName(job.state());
  const size_t workers = CountMembers(job);

  std::string head = absl::StrCat(job.spec().name(), "  ", state);
  if (workers > 0) absl::StrAppend(&head, "  ", workers, workers == 1 ? " worker" : " workers");
  if (style.stalled_seconds > 0) {
    // A script may be evaluating or saving.
    absl::StrAppend(&head, RunsScript(job) ? "  last step " : "  stalled ",
                    ShortDuration(style.stalled_seconds), RunsScript(job) ? " ago" : "");
  }
  head = Fit(head, columns);
  if (style.color) {
    // After the cut, so that no sequence is cut in two.
    if (const size_t at = head.find(state); at != std::string::npos) {
      head = absl::StrCat(head.substr(0, at), StateColor(job.state()), state, "\x1b[0m",
                          head.substr(at + state.size()));
    }
  }
  std::vector<std::string> lines = {head};
  if (!Trains(job.state()) && p.step() == 0) {
    if (!job.reason().empty() && !IsFinal(job.state())) {
      lines.push_back(Fit(job.reason(), columns));
    }
    return lines;
  }

  const double share = job.state() == v1::JOB_STATE_SUCCEEDED ? 1 : Share(p);
  std::vector<std::string> counts = {StepText(p)};
  if (!RunsDdp(job)) counts.insert(counts.begin(), EpochText(job));
  const std::string numbers = absl::StrCat(
      "  ", absl::StrFormat("%3.0f%%", std::floor(share * 100)), "  ", absl::StrJoin(counts, "  "));
  const int cells = std::clamp(columns - static_cast<int>(numbers.size()) - 2, 4, 40);
  const std::string bar = ShareBar(share, cells, style.utf8);
  const int width = cells + (style.utf8 ? 0 : 2);
  // The bar stands for as many characters as it has columns while lines are broken.
  std::vector<std::string> rows =
      Flow(absl::StrCat(std::string(static_cast<size_t>(width), '#'),
                        absl::StrFormat("  %3.0f%%", std::floor(share * 100))),
           counts, columns);
  rows[0] =
      Fit(absl::StrCat(bar, rows[0].substr(std::min(rows[0].size(), static_cast<size_t>(width)))),
          columns);
  if (!HasKnownLength(job)) rows = {Fit(StepText(p), columns)};
  for (std::string& row : rows) lines.push_back(std::move(row));
  for (std::string& row : Flow("", ProgressFacts(job), columns)) lines.push_back(std::move(row));
  // Why it ended is told once, by whoever reports the outcome.
  if (!job.reason().empty() && !IsFinal(job.state())) {
    lines.push_back(Fit(job.reason(), columns));
  }
  return lines;
}

std::string RenderLine(const v1::Job& job) {
  const v1::JobProgress& p = job.progress();
  std::string line = absl::StrCat(job.spec().name(), ": ", StateName(job.state()));
  if (Trains(job.state()) && p.step() > 0) {
    absl::StrAppend(&line, RunsDdp(job) ? "" : "  " + EpochText(job), "  ", StepText(p), "  ",
                    absl::StrJoin(ProgressFacts(job), "  "));
  }
  if (!job.reason().empty() && !IsFinal(job.state())) absl::StrAppend(&line, "  ", job.reason());
  return Fit(line, 4000);  // with room for all logged numbers
}

std::unique_ptr<ProgressView> MakeProgressView(const Terminal& terminal, std::ostream* err) {
  if (terminal.is_terminal) return std::make_unique<TerminalView>(terminal, err);
  return std::make_unique<PlainView>(err);
}

}  // namespace gg
