// SPDX-License-Identifier: Apache-2.0
#include "ggctl/self_test/part_process.h"

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "ggctl/cluster/child_process.h"
#include "ggctl/cluster/local_cluster.h"
#include "platform/file.h"

namespace gg {
namespace {

constexpr size_t kMaxPartLogBytes = 64 << 20, kPartLogLines = 40;

// The documents are indented, so only their outermost braces start a line. The log also holds
// standard error, and what libraries print at exit.
nlohmann::ordered_json LastDocument(const std::string& log_path) {
  const std::string log =
      absl::StrCat("\n", platform::ReadFile(log_path, kMaxPartLogBytes).value_or(""));
  const size_t begin = log.rfind("\n{\n"), end = log.find("\n}", begin);
  if (end == std::string::npos) return nullptr;
  auto document = nlohmann::ordered_json::parse(log.substr(begin, end + 2 - begin), nullptr,
                                                /*allow_exceptions=*/false);
  return document.is_object() ? document : nlohmann::ordered_json();
}

// Without the document, which the report has already.
std::vector<std::string> LastLogLines(const std::string& path) {
  std::vector<std::string> lines = LogTail(path, kMaxPartLogBytes);
  const auto begin = std::find(lines.begin(), lines.end(), "{");
  const auto end = std::find(begin, lines.end(), "}");
  if (end != lines.end()) lines.erase(begin, end + 1);
  if (lines.size() > kPartLogLines) lines.erase(lines.begin(), lines.end() - kPartLogLines);
  return lines;
}

// False: interrupted.
bool AwaitPart(const SpawnOptions& spawn, const std::string& program, absl::Duration timeout,
               Signals& signals, PartOutput& output) {
  const OrphanReaper reaper;  // kills what still runs on return
  const absl::StatusOr<pid_t> pid = Spawn(spawn);
  if (!pid.ok()) {
    output.ending = std::string(pid.status().message());
    return true;
  }
  const absl::Time deadline = RealClock().Now() + timeout;
  while (RealClock().Now() < deadline) {
    if (Signals::IsStop(signals.Wait(absl::Milliseconds(100)))) return false;
    if (const std::optional<ChildExit> exit = TryReap(*pid)) {
      if (!exit->signalled) output.exit_code = exit->code;
      output.ending = absl::StrCat(program, " ", exit->ToString());
      return true;
    }
  }
  output.ending = absl::StrCat(program, " did not end within ", absl::FormatDuration(timeout),
                               " (--part-timeout)");
  return true;
}

}  // namespace

std::optional<PartOutput> RunPartProcess(const std::vector<std::string>& argv,
                                         const std::vector<std::string>& environment,
                                         const std::string& log_folder, absl::Duration timeout,
                                         Signals& signals) {
  namespace fs = std::filesystem;
  const std::string program = fs::path(argv.front()).filename();
  const SpawnOptions spawn = {.argv = argv,
                              .environment = environment,
                              .log_path = absl::StrCat(log_folder, "/", program, ".log")};
  PartOutput output;
  if (!AwaitPart(spawn, program, timeout, signals, output)) return std::nullopt;
  output.document = LastDocument(spawn.log_path);
  std::error_code error;
  for (fs::directory_iterator at(log_folder, error), end; !error && at != end;
       at.increment(error)) {
    if (at->path().extension() != ".log") continue;
    output.logs[at->path().stem().string()] = LastLogLines(at->path());
    std::error_code ignored;
    fs::remove(at->path(), ignored);
  }
  return output;
}

}  // namespace gg
