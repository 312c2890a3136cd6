// SPDX-License-Identifier: Apache-2.0
#include "ggctl/self_test/self_test_report.h"

#include <sys/utsname.h>

#include <algorithm>
#include <fstream>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "ggctl/jobfile/text.h"
#include "platform/host.h"
#include "proto/json/spec/api_version.h"

namespace gg {
namespace {

const char* PartResultName(PartResult result) {
  return result == PartResult::kPassed    ? "passed"
         : result == PartResult::kSkipped ? "skipped"
                                          : "failed";
}

// Of a file with lines such as `key : value` or `key="value"`.
std::string SystemValue(const char* path, absl::string_view key) {
  std::ifstream in(path);
  for (std::string line; std::getline(in, line);) {
    if (!absl::StartsWith(line, key)) continue;
    const size_t begin = line.find_first_not_of(" \t:=\"", key.size());
    if (begin != std::string::npos) return line.substr(begin, line.find('"', begin) - begin);
  }
  return "unknown";
}

}  // namespace

int SelfTestReport::Count(PartResult result) const {
  return static_cast<int>(std::count_if(parts.begin(), parts.end(), [&](const SelfTestPart& part) {
    return part.verdict.result == result;
  }));
}

std::string PartLine(const SelfTestPart& part) {
  return absl::StrFormat("%-8s %-28s %s", PartResultName(part.verdict.result), part.name,
                         Printable(part.verdict.summary));
}

std::string SelfTestSummary(const SelfTestReport& report) {
  std::string text = absl::StrCat("Self-test: ", report.Count(PartResult::kPassed), " passed, ",
                                  report.Count(PartResult::kSkipped), " skipped, ",
                                  report.Count(PartResult::kFailed), " failed\n");
  for (const SelfTestPart& part : report.parts) {
    if (part.verdict.result == PartResult::kFailed) absl::StrAppend(&text, PartLine(part), "\n");
  }
  return text;
}

nlohmann::ordered_json SelfTestToJson(const SelfTestReport& report) {
  utsname kernel = {};
  uname(&kernel);
  nlohmann::ordered_json versions = {{"ggctl", GG_VERSION},
                                     {"os", SystemValue("/etc/os-release", "PRETTY_NAME")},
                                     {"kernel", std::string(kernel.release)}};
  if (const auto more = ValueAt(report.inventory, "/versions"); more.is_object())
    versions.update(more);
  auto parts = nlohmann::ordered_json::array();
  for (const SelfTestPart& part : report.parts) {
    parts.push_back({{"name", part.name},
                     {"result", PartResultName(part.verdict.result)},
                     {"summary", part.verdict.summary},
                     {"seconds", part.seconds},
                     {"details", part.verdict.details},
                     {"logs", part.logs}});
  }
  return {{"apiVersion", kApiVersion},
          {"kind", "SelfTestReport"},
          {"host", HostName()},
          {"started", absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", report.started, absl::UTCTimeZone())},
          {"summary",
           {{"passed", report.Count(PartResult::kPassed)},
            {"skipped", report.Count(PartResult::kSkipped)},
            {"failed", report.Count(PartResult::kFailed)}}},
          {"versions", std::move(versions)},
          {"hardware",
           {{"architecture", std::string(kernel.machine)},
            {"cpu", SystemValue("/proc/cpuinfo", "model name")},
            {"cpu_flags", SystemValue("/proc/cpuinfo", "flags")},
            {"memory", SystemValue("/proc/meminfo", "MemTotal")},
            {"gpus", ValueAt(report.inventory, "/gpus")}}},
          {"parts", std::move(parts)}};
}

}  // namespace gg
