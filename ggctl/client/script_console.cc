// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/script_console.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_split.h"
#include "ggctl/output/views/log_view.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr int kMaxLinesPerRead = 2000;
// Enough for a traceback through torch's modules.
constexpr size_t kMaxErrorLines = 60;

bool HasDroppedOut(const v1::WorkerStatus& worker) {
  return worker.state() == "lost" || worker.state() == "failed";
}

// "" if no worker has a rank.
std::string LowestRankAlive(const v1::Job& job) {
  const v1::WorkerStatus* lowest = nullptr;
  for (const v1::WorkerStatus& worker : job.workers()) {
    if (worker.rank() < 0 || HasDroppedOut(worker)) continue;
    if (lowest == nullptr || worker.rank() < lowest->rank()) lowest = &worker;
  }
  return lowest == nullptr ? "" : lowest->worker_id();
}

// The first worker that the job's reason names, else one that dropped out, else "".
std::string WorkerToBlame(const v1::Job& job) {
  for (const absl::string_view word : absl::StrSplit(job.reason(), absl::ByAnyChar(" :,;()'/"))) {
    for (const v1::WorkerStatus& worker : job.workers()) {
      if (word == worker.worker_id()) return worker.worker_id();
    }
  }
  const auto found = std::find_if(job.workers().begin(), job.workers().end(), HasDroppedOut);
  return found == job.workers().end() ? "" : found->worker_id();
}

}  // namespace

void ScriptConsole::AddWorker(const std::string& name, const std::string& log_path) {
  Source& source = sources_.emplace_back();
  source.name = name;
  source.log.open(log_path, std::ios::binary);
}

void ScriptConsole::Show(const v1::Job& job) {
  const std::string lowest = LowestRankAlive(job);
  if (first_.empty()) first_ = lowest;
  if (first_.empty()) return;  // the lines wait in their files
  bool caught_up = true;
  for (Source& source : sources_) {
    if (!Read(source) && source.name == first_) caught_up = false;
  }
  // Only now, so that the last lines of a lost worker are shown.
  if (caught_up && !lowest.empty() && lowest != first_ && job.state() == v1::JOB_STATE_RUNNING) {
    first_ = lowest;
    if (mode_ == Mode::kFirst) *err_ << "showing the output of " << first_ << std::endl;
  }
}

void ScriptConsole::ShowRest(const v1::Job& job) {
  if (first_.empty()) first_ = LowestRankAlive(job);
  if (first_.empty() && !sources_.empty()) first_ = sources_.front().name;
  for (Source& source : sources_) {
    while (!Read(source)) continue;
  }
}

void ScriptConsole::ShowFailures(const v1::Job& job) {
  if (job.state() == v1::JOB_STATE_FAILED) {
    const std::string blamed = WorkerToBlame(job);
    return ShowErrorsOf(blamed.empty() ? first_ : blamed);
  }
  for (const v1::WorkerStatus& worker : job.workers()) {
    if (HasDroppedOut(worker)) ShowErrorsOf(worker.worker_id());
  }
}

bool ScriptConsole::Read(Source& source) {
  source.log.clear();  // the file may have grown since its end was reached
  std::string piece;
  for (int lines = 0; lines < kMaxLinesPerRead; ++lines) {
    if (!std::getline(source.log, piece)) return true;
    source.partial += piece;
    if (source.log.eof()) return true;
    Take(source, std::exchange(source.partial, ""));
  }
  return false;
}

void ScriptConsole::Take(Source& source, const std::string& record) {
  const auto json = nlohmann::json::parse(record, nullptr, /*allow_exceptions=*/false);
  const auto stream = json.find("stream"), message = json.find("message");
  if (stream == json.end() || message == json.end() || !message->is_string()) return;
  const bool is_error = *stream == "stderr";
  std::string text = ScriptLineText(message->get_ref<const std::string&>());
  const bool is_first = mode_ == Mode::kFirst && source.name == first_;
  std::ostream& to = is_error ? *err_ : *out_;
  if (mode_ == Mode::kAll) to << source.name << " | ";
  if (mode_ == Mode::kAll || is_first) to << text << std::endl;
  if (!is_error) return;
  source.hid_errors = !is_first;
  source.errors.push_back(std::move(text));
  if (source.errors.size() > kMaxErrorLines) source.errors.pop_front();
}

void ScriptConsole::ShowErrorsOf(const std::string& name) {
  for (const Source& source : sources_) {
    if (source.name != name || !source.hid_errors) continue;
    *err_ << "last lines of the script's standard error on " << name << ":\n";
    for (const std::string& line : source.errors) *err_ << "  | " << line << "\n";
    *err_ << std::flush;
  }
}

}  // namespace gg
