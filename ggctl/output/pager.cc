// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/pager.h"

#include <signal.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "absl/strings/ascii.h"
#include "ggctl/jobfile/text.h"

namespace gg {
namespace {

// False: it could not be started, or has failed.
bool RunPager(const char* command, const std::string& text) {
  FILE* const pager = popen(command, "we");
  if (pager == nullptr) return false;
  const auto before = signal(SIGINT, SIG_IGN);      // Ctrl-C is for who has the terminal
  std::fwrite(text.data(), 1, text.size(), pager);  // it may be left before the end
  std::fflush(pager);
  const int status = pclose(pager);
  signal(SIGINT, before);
  constexpr int kInterrupted = 128 + SIGINT;  // says the shell
  return !WIFEXITED(status) || WEXITSTATUS(status) == 0 || WEXITSTATUS(status) == kInterrupted;
}

}  // namespace

void PrintPaged(Session& session, const std::string& text) {
  const char* const command = std::getenv("PAGER");
  const bool wanted = command != nullptr && !absl::StripAsciiWhitespace(command).empty() &&
                      session.out == &std::cout && session.out_terminal.is_terminal &&
                      std::count(text.begin(), text.end(), '\n') >= session.out_terminal.Height();
  if (!wanted || !RunPager(command, PrintableLines(text))) session.Print(text);
}

}  // namespace gg
