// SPDX-License-Identifier: Apache-2.0
#include "platform/end_signals.h"

#include <iterator>

#include "absl/strings/str_cat.h"

namespace gg {

sigset_t EndSignals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  // One that is blocked is not ignored any more.
  struct sigaction hang_up {};
  if (sigaction(SIGHUP, nullptr, &hang_up) == 0 && hang_up.sa_handler != SIG_IGN)
    sigaddset(&set, SIGHUP);
  return set;
}

std::string SignalName(int number) {
  // sigabbrev_np needs glibc 2.32.
  constexpr const char* kNames[] = {
      "HUP",  "INT",  "QUIT", "ILL",    "TRAP",   "ABRT",  "BUS",  "FPE",  "KILL", "USR1", "SEGV",
      "USR2", "PIPE", "ALRM", "TERM",   "STKFLT", "CHLD",  "CONT", "STOP", "TSTP", "TTIN", "TTOU",
      "URG",  "XCPU", "XFSZ", "VTALRM", "PROF",   "WINCH", "POLL", "PWR",  "SYS"};
  static_assert(SIGBUS == 7 && SIGSYS == std::size(kNames));
  if (number < 1 || number > SIGSYS) return absl::StrCat("signal ", number);
  return absl::StrCat("SIG", kNames[number - 1]);
}

}  // namespace gg
