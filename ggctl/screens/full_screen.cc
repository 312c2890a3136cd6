// SPDX-License-Identifier: Apache-2.0
#include "ggctl/screens/full_screen.h"

#include <poll.h>
#include <signal.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace gg {
namespace {

// A screen of its own, no cursor, long lines are cut.
constexpr absl::string_view kTakeWindow = "\x1b[?1049h\x1b[?25l\x1b[?7l";
constexpr absl::string_view kGiveBack = "\x1b[?7h\x1b[?25h\x1b[?1049l";
constexpr int kFatalSignals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL};
// An arrow is several bytes, which a slow connection may part; Esc is the first of them alone.
constexpr int kSequenceMilliseconds = 30;

// What a signal handler can reach.
struct Before {
  int in = -1, out = -1;
  termios settings = {};
} terminal_before;

void WriteAll(int fd, absl::string_view text) {
  while (!text.empty()) {
    const ssize_t written = write(fd, text.data(), text.size());
    if (written <= 0) return;  // the terminal is gone
    text.remove_prefix(static_cast<size_t>(written));
  }
}

// Calls nothing that a signal handler must not.
void PutBack() {
  WriteAll(terminal_before.out, kGiveBack);
  tcsetattr(terminal_before.in, TCSANOW, &terminal_before.settings);
}

void PutBackAndDie(int signal) {
  PutBack();
  raise(signal);  // its first meaning is back
}

void HandleFatalSignals(void (*handler)(int)) {
  struct sigaction action = {};
  action.sa_handler = handler;
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  for (const int signal : kFatalSignals) sigaction(signal, &action, nullptr);
}

}  // namespace

FullScreen::FullScreen(int in, int out) : in_(in), out_(out) {
  terminal_before.in = in;
  terminal_before.out = out;
  tcgetattr(in, &terminal_before.settings);
  HandleFatalSignals(PutBackAndDie);
  termios keys = terminal_before.settings;
  keys.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
  keys.c_cc[VMIN] = 0;
  keys.c_cc[VTIME] = 0;
  keys.c_cc[VSUSP] = _POSIX_VDISABLE;  // a stopped program would leave its screen
  tcsetattr(in, TCSANOW, &keys);
  WriteAll(out, kTakeWindow);
}

FullScreen::~FullScreen() {
  PutBack();
  HandleFatalSignals(SIG_DFL);
}

void FullScreen::Show(const std::vector<std::string>& lines) {
  std::string text = "\x1b[H";
  for (size_t i = 0; i < lines.size(); ++i)
    absl::StrAppend(&text, i == 0 ? "" : "\r\n", lines[i], "\x1b[K");
  WriteAll(out_, text + "\x1b[J");
}

std::vector<Key> FullScreen::ReadKeys() {
  std::string typed;
  char some[64];
  for (ssize_t got = read(in_, some, sizeof some); got > 0; got = read(in_, some, sizeof some)) {
    typed.append(some, static_cast<size_t>(got));
    pollfd more = {in_, POLLIN, 0};
    if (absl::EndsWith(typed, "\x1b")) poll(&more, 1, kSequenceMilliseconds);
  }
  return KeysOf(typed);
}

std::vector<Key> KeysOf(absl::string_view typed) {
  // The longer ones first.
  static constexpr std::pair<absl::string_view, Key> kKeys[] = {
      {"\x1b[A", Key::kUp},   {"\x1bOA", Key::kUp}, {"k", Key::kUp},     {"\x1b[B", Key::kDown},
      {"\x1bOB", Key::kDown}, {"j", Key::kDown},    {"\r", Key::kEnter}, {"\n", Key::kEnter},
      {"\x1b", Key::kBack},   {"s", Key::kSort},    {"q", Key::kQuit}};
  std::vector<Key> keys;
  while (!typed.empty()) {
    size_t length = 1;
    for (const auto& [text, key] : kKeys) {
      if (!absl::StartsWith(typed, text)) continue;
      // Other keys are sequences too: they mean nothing here, not Esc and letters.
      if (text == "\x1b" && typed.size() > 1 && (typed[1] == '[' || typed[1] == 'O')) {
        length = 2;
        while (length < typed.size() && typed[length] < '@') ++length;
        ++length;
        break;
      }
      keys.push_back(key);
      length = text.size();
      break;
    }
    typed.remove_prefix(std::min(length, typed.size()));
  }
  return keys;
}

}  // namespace gg
