// SPDX-License-Identifier: Apache-2.0
#include "rdma/memlock.h"

#include <linux/capability.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "platform/file.h"

namespace gg::rdma {
namespace {

// The first word of the line that begins with `key`; "" where there is none.
absl::string_view FieldOf(absl::string_view file, absl::string_view key) {
  for (absl::string_view line : absl::StrSplit(file, '\n')) {
    if (!absl::ConsumePrefix(&line, key)) continue;
    const std::vector<absl::string_view> words =
        absl::StrSplit(line, absl::ByAnyChar(" \t"), absl::SkipEmpty());
    return words.empty() ? "" : words[0];
  }
  return "";
}

// There every id is its own, all 2^32 - 1 of them.
bool IsMachinesOwnNameSpace(absl::string_view uid_map) {
  const std::vector<absl::string_view> words =
      absl::StrSplit(uid_map, absl::ByAnyChar(" \t\n"), absl::SkipEmpty());
  return words == std::vector<absl::string_view>{"0", "0", "4294967295"};
}

std::string Mib(uint64_t bytes) {
  return absl::StrCat((bytes + (1 << 20) - 1) >> 20, " MiB");
}

// What the process may have, it has from now on.
void TakeUpIpcLock() {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
  if (syscall(SYS_capget, &header, sets.data()) != 0) return;
  __user_cap_data_struct& set = sets[CAP_TO_INDEX(CAP_IPC_LOCK)];
  const uint32_t missing = set.permitted & ~set.effective & CAP_TO_MASK(CAP_IPC_LOCK);
  if (missing == 0) return;
  set.effective |= missing;
  (void)syscall(SYS_capset, &header, sets.data());  // what came of it is read from /proc
}

std::string ReadProc(const char* path) {
  constexpr size_t kMostBytes = 1 << 16;
  // An unreadable /proc leaves nothing pinned and no capability: the check is then strict.
  return platform::ReadFile(path, kMostBytes).value_or("");
}

}  // namespace

Memlock ParseMemlock(absl::string_view status_file, absl::string_view uid_map_file,
                     uint64_t limit_bytes) {
  Memlock memlock{.limit_bytes = limit_bytes};
  uint64_t pinned_kib = 0, capabilities = 0;
  if (absl::SimpleAtoi(FieldOf(status_file, "VmPin:"), &pinned_kib)) {
    memlock.pinned_bytes = pinned_kib << 10;
  }
  if (absl::SimpleHexAtoi(FieldOf(status_file, "CapEff:"), &capabilities)) {
    memlock.may_exceed =
        (capabilities >> CAP_IPC_LOCK & 1) != 0 && IsMachinesOwnNameSpace(uid_map_file);
  }
  return memlock;
}

Memlock RaiseMemlock() {
  TakeUpIpcLock();
  rlimit limit{};
  getrlimit(RLIMIT_MEMLOCK, &limit);
  if (limit.rlim_cur != limit.rlim_max) {
    const rlimit raised{limit.rlim_max, limit.rlim_max};
    if (setrlimit(RLIMIT_MEMLOCK, &raised) == 0) limit = raised;
  }
  return ParseMemlock(ReadProc("/proc/self/status"), ReadProc("/proc/self/uid_map"),
                      limit.rlim_cur == RLIM_INFINITY ? Memlock::kUnlimited : limit.rlim_cur);
}

absl::Status CheckMemlock(const Memlock& memlock, uint64_t need_bytes) {
  if (memlock.may_exceed || memlock.limit_bytes == Memlock::kUnlimited) return absl::OkStatus();
  if (memlock.pinned_bytes <= memlock.limit_bytes &&
      need_bytes <= memlock.limit_bytes - memlock.pinned_bytes) {
    return absl::OkStatus();
  }
  return absl::ResourceExhaustedError(
      absl::StrCat("RDMA needs ", Mib(need_bytes), " of locked memory, and the process may lock ",
                   Mib(memlock.limit_bytes),
                   memlock.pinned_bytes == 0
                       ? ""
                       : absl::StrCat(", of which ", Mib(memlock.pinned_bytes), " are used"),
                   ": set LimitMEMLOCK=infinity in its systemd unit or 'memlock unlimited' in "
                   "/etc/security/limits.conf; start its container "
                   "with --ulimit memlock=-1 or the capability IPC_LOCK; or use a smaller model or "
                   "fewer buffers"));
}

}  // namespace gg::rdma
