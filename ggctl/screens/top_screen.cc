// SPDX-License-Identifier: Apache-2.0
#include "ggctl/screens/top_screen.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "core/utf8.h"
#include "ggctl/exit_code.h"
#include "ggctl/output/cells.h"
#include "ggctl/output/format.h"
#include "ggctl/output/progress.h"
#include "ggctl/output/tables.h"
#include "ggctl/output/views/ddp_job.h"
#include "ggctl/output/views/job_numbers.h"
#include "ggctl/output/views/partner_text.h"
#include "ggctl/output/views/script_job.h"
#include "ggctl/output/views/speed_use_view.h"
#include "ggctl/output/views/worker_pace.h"
#include "proto/json/brief_job.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr int kNameColumns = 12;   // of what stands before a line of the job
constexpr int kValueColumns = 10;  // of the newest value behind a curve
constexpr int kMostBar = 40;
constexpr int kMostWrappedLines = 3;

struct JobOrder {
  const char* name;
  bool (*before)(const v1::Job& a, const v1::Job& b);
};
constexpr JobOrder kJobOrders[] = {
    {"newest",
     [](const v1::Job& a, const v1::Job& b) { return ToTime(a.created()) > ToTime(b.created()); }},
    {"name", [](const v1::Job& a,
                const v1::Job& b) { return NaturalLess(a.spec().name(), b.spec().name()); }},
    {"samples/s",
     [](const v1::Job& a, const v1::Job& b) {
       return a.progress().samples_per_second() > b.progress().samples_per_second();
     }},
};

// Without waits, as `describe` ranks workers: with equal shares all have the same samples per second.
double OwnSecondsPerSample(const v1::WorkerStatus& worker) {
  const double seconds = (1 - worker.comm_wait_ratio()) / worker.samples_per_second();
  return std::isfinite(seconds) ? seconds : 0;
}

struct WorkerOrder {
  const char* name;
  bool (*before)(const v1::WorkerStatus& a, const v1::WorkerStatus& b);
};
constexpr WorkerOrder kWorkerOrders[] = {
    {"rank",
     [](const v1::WorkerStatus& a, const v1::WorkerStatus& b) { return a.rank() < b.rank(); }},
    {"slowest",
     [](const v1::WorkerStatus& a, const v1::WorkerStatus& b) {
       return OwnSecondsPerSample(a) > OwnSecondsPerSample(b);
     }},
    {"waiting",
     [](const v1::WorkerStatus& a, const v1::WorkerStatus& b) {
       return a.comm_wait_ratio() > b.comm_wait_ratio();
     }},
    {"loss",
     [](const v1::WorkerStatus& a, const v1::WorkerStatus& b) {
       return !std::isnan(a.loss()) && !(a.loss() <= b.loss());
     }},
};

std::vector<std::string> LinesOf(const std::string& text) {
  std::vector<std::string> lines = absl::StrSplit(text, '\n');
  if (!lines.empty() && lines.back().empty()) lines.pop_back();
  return lines;
}

// Its first columns, as many as there is room for.
std::vector<std::string> FittingTable(const Rows& table, std::vector<absl::string_view> titles,
                                      int columns) {
  while (true) {
    std::vector<std::string> lines = LinesOf(Table(ColumnsOf(table, titles)));
    const bool fits = std::all_of(lines.begin(), lines.end(), [&](const std::string& line) {
      return TerminalColumns(line) <= std::max(0, columns);
    });
    if (fits || titles.size() == 1) return lines;
    titles.pop_back();
  }
}

std::string Bold(const std::string& line, const TopStyle& style) {
  return style.color ? absl::StrCat("\x1b[1m", line, "\x1b[0m") : line;
}

std::string Named(absl::string_view name, absl::string_view text, const TopStyle& style) {
  return Fit(absl::StrCat(Padded(name, kNameColumns), text), style.width - 1);
}

// The first few numbers; the lines above have the newest value of all.
std::vector<std::string> Curves(const v1::Job& job, const v1::JobHistory& history,
                                const TopStyle& style) {
  constexpr size_t kMaxCurves = 4;
  if (history.points_size() == 0) return {};
  std::vector<std::string> lines;
  const auto add = [&](const std::string& name, const auto& value, const std::string& newest) {
    std::vector<double> values;
    for (const v1::HistoryPoint& point : history.points()) values.push_back(value(point));
    const int columns = style.width - 1 - kNameColumns -
                        std::max(kValueColumns, static_cast<int>(newest.size()) + 1);
    lines.push_back(Named(Fit(name, kNameColumns - 1),
                          absl::StrCat(Sparkline(values, columns, style.utf8), " ", newest),
                          style));
  };
  for (const JobNumber& number : NumbersOf(job)) {
    if (number.at && lines.size() < kMaxCurves) add(number.name, number.at, number.text);
  }
  const bool steps = CountsSteps(job);
  const double rate = Throughput(job, job.progress().samples_per_second());
  add(
      steps ? "steps/s" : "samples/s",
      [&](const v1::HistoryPoint& p) {
        return p.samples_per_second() < 0 ? std::nan("")
                                          : p.samples_per_second() / (steps ? p.workers() : 1);
      },
      steps ? StepRateText(rate) : Thousands(rate));
  return lines;
}

// Of the last point at which somebody told it.
std::vector<std::string> StepBars(const v1::Job& job, const v1::JobHistory& history,
                                  const TopStyle& style) {
  std::vector<StepParts> parts = StepPartsOf(history);
  while (!parts.empty() && std::isnan(parts.back().compute)) parts.pop_back();
  if (parts.empty()) return {};
  const StepParts& last = parts.back();
  const double whole = last.compute + last.data + last.wait;
  std::vector<std::string> lines;
  const int cells = std::clamp(style.width - 1 - kNameColumns - 22, 4, kMostBar);
  for (const auto& [name, seconds] :
       {std::pair{"computing", last.compute}, std::pair{"samples", last.data},
        std::pair{"waiting", last.wait}}) {
    // A DDP program does not report the time in which it loads data.
    if (RunsDdp(job) && absl::string_view(name) == "samples") continue;
    const double share = whole > 0 ? seconds / whole : 0;
    lines.push_back(
        Named(name,
              absl::StrCat(ShareBar(share, cells, style.utf8),
                           absl::StrFormat(" %8.1f ms %3.0f%%", seconds * 1000, share * 100)),
              style));
  }
  return lines;
}

std::string SlowText(const v1::Job& job) {
  std::vector<std::string> slow;
  const v1::WorkerStatus* slowest = nullptr;
  for (const v1::WorkerStatus& worker : job.workers()) {
    if (worker.rank() < 0) continue;
    if (worker.slowness() > (slowest == nullptr ? 0 : slowest->slowness())) slowest = &worker;
    if (worker.straggler().empty()) continue;
    slow.push_back(absl::StrFormat("%s (%.1f times the median, %s)", worker.worker_id(),
                                   worker.slowness(), worker.straggler()));
  }
  if (!slow.empty()) return Listed(slow);
  return slowest == nullptr ? "not reported"
                            : absl::StrFormat("nobody; %s is slowest, at %.1f times the median",
                                              slowest->worker_id(), slowest->slowness());
}

// As Named, broken at spaces. `text` is not empty.
std::vector<std::string> NamedLines(absl::string_view name, absl::string_view text,
                                    const TopStyle& style) {
  const int width = std::max(40, style.width - 1);
  std::vector<std::string> lines = LinesOf(Wrapped(text, kNameColumns, width));
  if (lines.size() > kMostWrappedLines) {
    lines.resize(kMostWrappedLines);
    lines.back() = LinesOf(Wrapped(lines.back(), kNameColumns, width - 4)).front() + " ...";
  }
  lines[0] = absl::StrCat(Padded(name, kNameColumns), lines[0].substr(kNameColumns));
  for (std::string& line : lines) line = Fit(line, style.width - 1);
  return lines;
}

void Append(std::vector<std::string> more, std::vector<std::string>* lines) {
  for (std::string& line : more) lines->push_back(std::move(line));
}

}  // namespace

bool TopScreen::Press(Key key) {
  const std::vector<v1::Job> jobs = ShownJobs();
  const auto chosen = std::find_if(jobs.begin(), jobs.end(),
                                   [&](const v1::Job& job) { return job.id() == chosen_; });
  const size_t at = chosen == jobs.end() ? 0 : static_cast<size_t>(chosen - jobs.begin());
  const bool list = job_.empty();
  switch (key) {
    case Key::kQuit:
      return false;
    case Key::kUp:
      if (list && at > 0) chosen_ = jobs[at - 1].id();
      if (!list && first_worker_ > 0) --first_worker_;
      break;
    case Key::kDown:
      if (list && at + 1 < jobs.size()) chosen_ = jobs[at + 1].id();
      if (!list && first_worker_ + 1 < static_cast<size_t>(data_.job.workers_size()))
        ++first_worker_;
      break;
    case Key::kEnter:
      if (!list || at >= jobs.size()) break;
      chosen_ = job_ = jobs[at].id();
      first_worker_ = 0;
      known_ = false;
      break;
    case Key::kBack:
      if (!list) known_ = false;
      job_.clear();
      break;
    case Key::kSort: {
      size_t& order = list ? job_order_ : worker_order_;
      order = (order + 1) % (list ? std::size(kJobOrders) : std::size(kWorkerOrders));
      first_worker_ = 0;
      break;
    }
  }
  return true;
}

void TopScreen::Update(TopData data) {
  if (data.name != job_) return;
  if (!data.status.ok() && known_) {
    data_.status = std::move(data.status);
    return;
  }
  known_ = data.status.ok();
  data_ = std::move(data);
}

std::vector<v1::Job> TopScreen::ShownJobs() const {
  std::vector<v1::Job> jobs;
  for (const v1::Job& job : data_.jobs) {
    if (!IsFinal(job.state())) jobs.push_back(job);
  }
  std::stable_sort(jobs.begin(), jobs.end(), kJobOrders[job_order_].before);
  return jobs;
}

std::string TopScreen::KeysText() const {
  return job_.empty() ? absl::StrCat("q quit  up/down choose  Enter open  s order: ",
                                     kJobOrders[job_order_].name)
                      : absl::StrCat("q quit  up/down scroll  Esc all jobs  s order: ",
                                     worker_order_ == 0 && OmittedMembers(data_.job) > 0
                                         ? "worst"
                                         : kWorkerOrders[worker_order_].name);
}

std::vector<std::string> TopScreen::Draw(const TopStyle& style) const {
  std::vector<std::string> lines;
  if (known_) {
    lines = job_.empty() ? DrawJobs(style) : DrawJob(style);
  } else {
    lines = {data_.status.ok() ? "asking the coordinator ..." : ""};
  }
  if (style.height <= 0) return lines;
  std::vector<std::string> foot;
  if (!data_.status.ok())
    foot.push_back(Fit(absl::StrCat("not up to date: ", data_.status.message()), style.width - 1));
  foot.push_back(Fit(KeysText(), style.width - 1));
  const size_t room =
      static_cast<size_t>(style.height) - std::min<size_t>(foot.size(), style.height);
  lines.resize(std::min(lines.size(), room));
  lines.resize(room);  // the keys stand at the lower edge
  Append(std::move(foot), &lines);
  lines.resize(std::min(lines.size(), static_cast<size_t>(style.height)));
  return lines;
}

std::vector<std::string> TopScreen::DrawJobs(const TopStyle& style) const {
  const std::vector<v1::Job> jobs = ShownJobs();
  if (jobs.empty())
    return {Fit("No jobs are running or waiting. `ggctl get jobs` lists finished jobs.",
                style.width - 1)};
  const std::string epoch = EpochTitle(jobs);
  std::vector<absl::string_view> titles = {
      "NAME", "STATE",   "WORKERS", epoch,  "LOSS",       "ACCURACY",  "SAMPLES/S",
      "ETA",  "EXPOSED", "LOGGED",  "BITS", "SAVED-STEP", "LOST-STEPS"};
  if (std::ranges::all_of(jobs, RunsDdp)) std::ranges::replace(titles, epoch, "STEP");
  if (std::ranges::all_of(jobs, RunsScript)) std::erase(titles, "ACCURACY");
  const std::vector<std::string> table =
      FittingTable(JobTable(jobs, /*wide=*/true), titles, style.width - 3);
  if (style.height <= 0) {
    std::vector<std::string> lines;
    for (const std::string& line : table) lines.push_back(Fit(line, style.width - 1));
    return lines;
  }
  size_t at = 0;
  for (size_t i = 0; i < jobs.size(); ++i) {
    if (jobs[i].id() == chosen_) at = i;
  }
  // The chosen one is always in the window.
  const auto room = static_cast<size_t>(std::max(1, style.height - 3));
  const size_t first = at < room ? 0 : at - room + 1;
  std::vector<std::string> lines = {Bold(Fit("  " + table[0], style.width - 1), style)};
  for (size_t i = first; i < std::min(jobs.size(), first + room); ++i) {
    const std::string line =
        Padded(absl::StrCat(i == at ? "> " : "  ", table[i + 1]), style.width - 1);
    lines.push_back(i == at && style.color ? absl::StrCat("\x1b[7m", line, "\x1b[0m") : line);
  }
  return lines;
}

std::vector<std::string> TopScreen::DrawJob(const TopStyle& style) const {
  const v1::Job& job = data_.job;
  FrameStyle frame;
  frame.width = style.width;
  frame.utf8 = style.utf8;
  frame.color = style.color;
  std::vector<std::string> lines = RenderFrame(job, frame);
  if (IsFinal(job.state()) && !job.reason().empty())
    lines.push_back(Fit(job.reason(), style.width - 1));
  if (RunsScript(job))
    lines.push_back(Named("command", ScriptCommandText(job.spec().script().command()), style));
  Append(Curves(job, data_.history, style), &lines);
  Append(StepBars(job, data_.history, style), &lines);
  if (const double share = job.progress().evaluation_ratio(); share > 0) {
    lines.push_back(Named("evaluation", Percent(share) + " of the time, outside the steps", style));
  }
  for (const auto& [name, text] : SpeedUseRows(job)) Append(NamedLines(name, text, style), &lines);
  if (data_.history.workers_size() > 1) Append(NamedLines("slow", SlowText(job), style), &lines);
  if (job.has_tuning()) lines.push_back(Named("tuning", TuningText(job), style));
  if (OmittedMembers(job) > 0) {
    lines.push_back(Named(
        "workers",
        absl::StrCat("the ", job.workers_size(), " unhealthy or slowest; all: ggctl describe job ",
                     job.spec().name(), " --all"),
        style));
  } else if (job.state() == v1::JOB_STATE_RUNNING && !RunsDdp(job)) {
    Append(NamedLines("partners", PartnersNow(job, style.utf8), style), &lines);
  }
  if (job.workers_size() > 0) {
    lines.emplace_back();
    const int room = style.height - 2 - static_cast<int>(lines.size());
    Append(DrawWorkers(style, style.height > 0 ? std::max(2, room) : job.workers_size() + 1),
           &lines);
  }
  return lines;
}

std::vector<std::string> TopScreen::DrawWorkers(const TopStyle& style, int room) const {
  v1::Job job = data_.job;
  const auto before = kWorkerOrders[worker_order_].before;
  const bool as_sent = worker_order_ == 0 && OmittedMembers(job) > 0;
  // Who is no member any more stands last in every order.
  std::stable_sort(job.mutable_workers()->begin(), job.mutable_workers()->end(),
                   [&](const v1::WorkerStatus& a, const v1::WorkerStatus& b) {
                     if ((a.rank() < 0) != (b.rank() < 0)) return b.rank() < 0;
                     return !as_sent && before(a, b);
                   });
  const std::vector<std::string> table =
      FittingTable(MemberTable(job, /*wide=*/true),
                   {"RANK", "NAME", "STATE", "STEP", "LOSS", "SAMPLES/S", "STEPS/S", "SAMPLES/STEP",
                    "SPEED", "USED", "EXPOSED", "RING-WAIT", "SKIPPED", "HOST", "DEVICE"},
                   style.width - 1);
  std::vector<std::string> lines = {Bold(Fit(table[0], style.width - 1), style)};
  const size_t first = 1 + std::min(first_worker_, table.size() - 2);
  const size_t end = std::min(table.size(), first + static_cast<size_t>(room) - 1);
  for (size_t i = first; i < end; ++i) lines.push_back(Fit(table[i], style.width - 1));
  if (end < table.size())
    lines.back() = Fit(absl::StrCat("... and ", table.size() - end + 1, " more"), style.width - 1);
  return lines;
}

}  // namespace gg
