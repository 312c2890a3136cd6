// SPDX-License-Identifier: Apache-2.0
#include "platform/cpu_quota.h"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"

namespace gg {
namespace {

// "" when it cannot be read. Files of the cgroup file system are a line or two.
std::string ReadOrEmpty(const std::string& path) {
  std::ifstream in(path);
  std::ostringstream out;
  if (in) out << in.rdbuf();
  return out.str();
}

// The smaller of two limits, where 0 means none.
double Tighter(double a, double b) {
  if (a <= 0) return b;
  if (b <= 0) return a;
  return std::min(a, b);
}

// v2 "cpu.max": "200000 100000" or "max 100000".
double CpusV2(const std::string& folder) {
  const std::string text = ReadOrEmpty(absl::StrCat(folder, "/cpu.max"));
  const std::vector<std::string> parts = absl::StrSplit(absl::StripAsciiWhitespace(text), ' ');
  double quota = 0, period = 0;
  if (parts.size() != 2 || !absl::SimpleAtod(parts[0], &quota) ||
      !absl::SimpleAtod(parts[1], &period))
    return 0;
  return quota > 0 && period > 0 ? quota / period : 0;
}

// v1: two files; a quota of -1 means none.
double CpusV1(const std::string& folder) {
  double quota = 0, period = 0;
  if (!absl::SimpleAtod(ReadOrEmpty(absl::StrCat(folder, "/cpu.cfs_quota_us")), &quota)) return 0;
  if (!absl::SimpleAtod(ReadOrEmpty(absl::StrCat(folder, "/cpu.cfs_period_us")), &period)) return 0;
  return quota > 0 && period > 0 ? quota / period : 0;
}

// One number, or "max". v1 has a number beyond any memory for none.
double BytesIn(const std::string& path) {
  constexpr double kNone = 1e18;
  double bytes = 0;
  return absl::SimpleAtod(ReadOrEmpty(path), &bytes) && bytes < kNone ? bytes : 0;
}
double BytesV2(const std::string& folder) {
  return BytesIn(absl::StrCat(folder, "/memory.max"));
}
double BytesV1(const std::string& folder) {
  return BytesIn(absl::StrCat(folder, "/memory.limit_in_bytes"));
}

// Of the first line of `text` that begins with `name`; 0 if there is none.
double NumberAfter(absl::string_view text, absl::string_view name) {
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const std::vector<absl::string_view> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
    if (double number = 0;
        words.size() > 1 && words[0] == name && absl::SimpleAtod(words[1], &number))
      return number;
  }
  return 0;
}

// The page cache counts as free. At least 1 where there is a limit.
double SpareUnder(double limit, const std::string& folder, absl::string_view anonymous,
                  absl::string_view shared) {
  const std::string usage = ReadOrEmpty(absl::StrCat(folder, "/memory.stat"));
  return limit == 0
             ? 0
             : std::max(1.0, limit - NumberAfter(usage, anonymous) - NumberAfter(usage, shared));
}

double SpareV2(const std::string& folder) {
  return SpareUnder(BytesV2(folder), folder, "anon", "shmem");
}

double SpareV1(const std::string& folder) {
  return SpareUnder(BytesV1(folder), folder, "total_rss", "total_shmem");
}

// From the process's group up to the root: the kernel enforces every level. Inside a container the
// path of /proc may not exist below the mount; then only the root, which is the container's own
// group, answers.
double LimitUpwards(const std::string& mount, absl::string_view group,
                    double (*limit_of)(const std::string&)) {
  double limit = 0;
  while (true) {
    limit = Tighter(limit, limit_of(absl::StrCat(mount, group == "/" ? "" : group)));
    if (group.empty() || group == "/") return limit;
    group = group.substr(0, group.rfind('/'));
  }
}

// What `controller` (its name in v1) leaves this process.
double LimitOf(const CgroupPaths& paths, absl::string_view controller,
               double (*v2)(const std::string&), double (*v1)(const std::string&)) {
  double limit = 0;
  const std::string table = ReadOrEmpty(paths.proc_self_cgroup);
  for (const absl::string_view line : absl::StrSplit(table, '\n', absl::SkipEmpty())) {
    // "0::/group" (v2) or "4:cpu,cpuacct:/group" (v1).
    const std::vector<absl::string_view> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() != 3 || !absl::StartsWith(parts[2], "/")) continue;
    if (parts[1].empty()) {
      limit = Tighter(limit, LimitUpwards(paths.root, parts[2], v2));
      continue;
    }
    const std::vector<absl::string_view> controllers = absl::StrSplit(parts[1], ',');
    if (std::find(controllers.begin(), controllers.end(), controller) == controllers.end())
      continue;
    limit = Tighter(limit, LimitUpwards(absl::StrCat(paths.root, "/", controller), parts[2], v1));
    limit = Tighter(limit, LimitUpwards(absl::StrCat(paths.root, "/", parts[1]), parts[2], v1));
  }
  return limit;
}

}  // namespace

double CgroupCpuLimit(const CgroupPaths& paths) {
  return LimitOf(paths, "cpu", CpusV2, CpusV1);
}

double CgroupMemoryLimit(const CgroupPaths& paths) {
  return LimitOf(paths, "memory", BytesV2, BytesV1);
}

double SpareMemory(const CgroupPaths& paths) {
  return Tighter(1024 * NumberAfter(ReadOrEmpty("/proc/meminfo"), "MemAvailable:"),
                 LimitOf(paths, "memory", SpareV2, SpareV1));
}

}  // namespace gg
