// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/log_view.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "core/log_text.h"
#include "core/rng.h"
#include "core/utf8.h"
#include "ggctl/jobfile/spec_writer.h"
#include "ggctl/jobfile/text.h"
#include "ggctl/output/cells.h"
#include "ggctl/output/format.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr char kPlain[] = "\x1b[0m";

const char* ColorOfLevel(const std::string& level) {
  return level == "error" ? "\x1b[1;31m" : level == "warning" ? "\x1b[1;33m" : "";
}

// The same at each call, and another for most others.
const char* ColorOfName(const std::string& name) {
  constexpr const char* kColors[] = {"\x1b[36m", "\x1b[32m", "\x1b[35m", "\x1b[34m",
                                     "\x1b[96m", "\x1b[92m", "\x1b[95m", "\x1b[94m"};
  return kColors[StableHash(name) % std::size(kColors)];
}

std::string Colored(const char* color, const std::string& text) {
  return *color == '\0' ? text : absl::StrCat(color, text, kPlain);
}

// The map of protobuf has no order.
std::map<std::string, std::string> FieldsOf(const v1::LogLine& line) {
  return {line.fields().begin(), line.fields().end()};
}

}  // namespace

void LogView::Show(const WorkerLine& line) {
  if (!style_.json) {
    *out_ << Text(line) << std::endl;
    return;
  }
  const nlohmann::ordered_json json = {{"time", Rfc3339(line.line.time())},
                                       {"worker", line.worker_id},
                                       {"level", line.line.level()},
                                       {"message", line.line.message()},
                                       {"fields", FieldsOf(line.line)}};
  *out_ << JsonToText(json) << std::endl;
}

std::string LogView::Text(const WorkerLine& line) {
  std::string out;
  if (style_.names) {
    widest_ = std::max(widest_, TerminalColumns(Printable(line.worker_id)));
    absl::StrAppend(
        &out,
        Colored(style_.color ? ColorOfName(line.worker_id) : "", Padded(line.worker_id, widest_)),
        " | ");
  }
  if (style_.times) absl::StrAppend(&out, Rfc3339(line.line.time()), " ");
  if (line.line.fields().count("stream") > 0) return out + ScriptLineText(line.line.message());
  const std::string level = Printable(line.line.level());
  absl::StrAppend(&out, Colored(style_.color ? ColorOfLevel(level) : "", level), " ");
  std::string text = LogLineOf(line.line.message());
  for (const auto& [key, value] : FieldsOf(line.line)) AppendLogField(key, value, &text);
  return absl::StrCat(out, Printable(text));
}

std::string ScriptLineText(absl::string_view line) {
  while (!line.empty() && line.back() == '\r') line.remove_suffix(1);
  if (const size_t at = line.rfind('\r'); at != absl::string_view::npos) line.remove_prefix(at + 1);
  std::string text;
  for (size_t at = line.find("\x1b["); at != absl::string_view::npos; at = line.find("\x1b[")) {
    absl::StrAppend(&text, line.substr(0, at));
    // Parameters, then one final character.
    const size_t last = line.find_first_not_of("0123456789;:?", at + 2);
    line.remove_prefix(last == absl::string_view::npos ? line.size() : last + 1);
  }
  return Printable(absl::StrCat(text, line));
}

void SortByTime(std::vector<WorkerLine>* lines) {
  std::stable_sort(lines->begin(), lines->end(), [](const WorkerLine& a, const WorkerLine& b) {
    return ToTime(a.line.time()) < ToTime(b.line.time());
  });
}

std::vector<WorkerLine> EventLines(const v1::Job& job) {
  std::vector<WorkerLine> lines;
  for (const v1::JobEvent& event : job.events()) {
    WorkerLine& line = lines.emplace_back();
    line.worker_id = "coordinator";
    *line.line.mutable_time() = event.time();
    line.line.set_level(event.type() == "Warning" ? "warning" : "info");
    line.line.set_message(absl::StrCat(event.reason(), ": ", event.message()));
  }
  return lines;
}

}  // namespace gg
