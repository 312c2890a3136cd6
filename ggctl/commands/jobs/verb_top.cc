// SPDX-License-Identifier: Apache-2.0
#include <sys/epoll.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "ggctl/cluster/signals.h"
#include "ggctl/commands/verb.h"
#include "ggctl/input/option_checks.h"
#include "ggctl/output/format.h"
#include "ggctl/screens/full_screen.h"
#include "ggctl/screens/top_feed.h"
#include "ggctl/screens/top_screen.h"

namespace gg {
namespace {

constexpr int kPipeColumns = 160;  // Enough for every column of the tables.

struct TopOptions {
  std::string job;
  bool once = false;
};

// Readable when one of two descriptors is.
class EitherFd {
 public:
  EitherFd(int a, int b) : fd_(epoll_create1(EPOLL_CLOEXEC)) {
    for (const int fd : {a, b}) {
      epoll_event event = {};
      event.events = EPOLLIN;
      epoll_ctl(fd_, EPOLL_CTL_ADD, fd, &event);
    }
  }
  ~EitherFd() { close(fd_); }
  EitherFd(const EitherFd&) = delete;
  EitherFd& operator=(const EitherFd&) = delete;
  int fd() const { return fd_; }

 private:
  const int fd_;
};

TopStyle StyleFor(const Terminal& terminal) {
  TopStyle style;
  style.width = terminal.is_terminal ? terminal.Width() : terminal.Width(kPipeColumns);
  style.utf8 = terminal.utf8;
  return style;
}

ExitCode FollowKeys(const Session& session, Signals* signals, const JobClient& client,
                    TopScreen* screen) {
  TopFeed feed(&client, screen->job());
  FullScreen window(STDIN_FILENO, session.out_terminal.fd);
  const EitherFd news(STDIN_FILENO, feed.fd());
  while (true) {
    TopStyle style = StyleFor(session.out_terminal);
    style.height = session.out_terminal.Height();
    style.color = session.out_terminal.color;
    window.Show(screen->Draw(style));
    const int signal = signals->Wait(absl::InfiniteDuration(), news.fd());
    if (signal == SIGINT) return ExitCode::kOk;  // the usual way to leave it
    if (Signals::IsStop(signal)) return ExitCode::kInterrupted;
    for (const Key key : window.ReadKeys()) {
      if (!screen->Press(key)) return ExitCode::kOk;
    }
    feed.Ask(screen->job());
    if (auto data = feed.Take(); data.has_value()) screen->Update(*std::move(data));
  }
}

ExitCode ShowTop(Session& session, const TopOptions& options) {
  Signals signals;
  JobClient client = session.Client();
  const std::string name = BareName(options.job);
  TopData first = ReadTopData(&client, name);
  if (!first.status.ok()) return session.FailForJob(&client, name, first.status);
  TopScreen screen(name);
  screen.Update(std::move(first));
  if (!options.once && session.out_terminal.is_terminal && isatty(STDIN_FILENO) == 1)
    return FollowKeys(session, &signals, client, &screen);
  for (const std::string& line : screen.Draw(StyleFor(session.out_terminal)))
    session.PrintLine(line);
  return ExitCode::kOk;
}

}  // namespace

Action AddTop(CLI::App& app) {
  auto options = std::make_shared<TopOptions>();
  app.add_option("job", options->job, "Job name or id; default: all unfinished jobs")
      ->check(RefuseNoName);
  app.add_flag("--once", options->once,
               "Print one snapshot and exit (the default without a terminal)");
  return [options](Session& session) { return ShowTop(session, *options); };
}

}  // namespace gg
