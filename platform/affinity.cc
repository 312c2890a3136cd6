// SPDX-License-Identifier: Apache-2.0
#include "platform/affinity.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstring>
#include <numeric>

#include "absl/strings/str_cat.h"
#include "platform/cpu_quota.h"

namespace gg {
namespace {

// cpu_set_t ends at 1024 CPUs; the kernel takes an array of them for one larger set, and refuses one
// that is smaller than its own.
constexpr size_t kMostSets = 64;

}  // namespace

std::vector<int> Affinity(pid_t thread) {
  for (size_t sets = 1; sets <= kMostSets; sets *= 2) {
    std::vector<cpu_set_t> mask(sets);
    const size_t bytes = sets * sizeof(cpu_set_t);
    if (sched_getaffinity(thread, bytes, mask.data()) != 0) {
      if (errno == EINVAL) continue;
      break;
    }
    std::vector<int> cpus;
    for (size_t cpu = 0; cpu < bytes * 8; ++cpu) {
      if (CPU_ISSET_S(cpu, bytes, mask.data())) cpus.push_back(static_cast<int>(cpu));
    }
    return cpus;
  }
  std::vector<int> cpus(static_cast<size_t>(std::max(1L, sysconf(_SC_NPROCESSORS_ONLN))));
  std::iota(cpus.begin(), cpus.end(), 0);
  return cpus;
}

int UsableCpus(pid_t thread) {
  static const auto quota = static_cast<int>(std::ceil(CgroupCpuLimit()));
  const auto cpus = static_cast<int>(Affinity(thread).size());
  return quota > 0 ? std::min(quota, cpus) : cpus;
}

absl::Status SetAffinity(absl::Span<const int> cpus) {
  const int last = cpus.empty() ? 0 : *std::max_element(cpus.begin(), cpus.end());
  std::vector<cpu_set_t> mask(static_cast<size_t>(last) / CPU_SETSIZE + 1);
  const size_t bytes = mask.size() * sizeof(cpu_set_t);
  for (const int cpu : cpus) CPU_SET_S(static_cast<size_t>(cpu), bytes, mask.data());
  if (sched_setaffinity(0, bytes, mask.data()) == 0) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("the system refuses to pin a thread: ", std::strerror(errno)));
}

}  // namespace gg
