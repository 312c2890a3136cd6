// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/output.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <cerrno>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/utf8.h"

namespace gg {
namespace {

constexpr int kGatePollMs = 500;

// Python's last words after breakpoint() or input() do not say why the input is empty.
std::string WithInputHint(const std::string& line) {
  if (!absl::EndsWith(line, "bdb.BdbQuit") &&
      !absl::EndsWith(line, "EOFError: EOF when reading a line")) {
    return line;
  }
  return absl::StrCat(line,
                      " (a job's script has no standard input: to use a debugger or input(), run "
                      "the script alone, with plain `python`)");
}

}  // namespace

bool NamesDeviceFault(absl::string_view text) {
  return absl::StrContains(text, "uncorrectable ECC error") ||
         absl::StrContains(text, "uncorrectable NVLink error");
}

void LineSplitter::Feed(absl::string_view bytes, absl::Time now) {
  for (const char byte : bytes) {
    const bool returned = std::exchange(returned_, byte == '\r');
    if (byte == '\r') continue;
    if (byte == '\n') {
      Flush();
      continue;
    }
    if (returned && !line_.empty()) {
      if (now >= next_redraw_) {
        next_redraw_ = now + kRedrawInterval;
        Flush();
      }
      line_.clear();
    }
    if (line_.size() == kMaxLineBytes) Flush();
    line_.push_back(byte);
  }
}

void LineSplitter::Flush() {
  absl::StripTrailingAsciiWhitespace(&line_);
  if (!line_.empty()) emit_(ValidUtf8(line_));
  line_.clear();
}

ScriptOutput::ScriptOutput(Descriptor out, Descriptor err, Descriptor wake, ScriptLineSink sink,
                           SecretMask mask, std::function<void()> on_thread_start)
    : pipes_{std::move(out), std::move(err)},
      wake_(std::move(wake)),
      sink_(std::move(sink)),
      mask_(std::move(mask)),
      thread_([this, start = std::move(on_thread_start)] {
        if (start) start();
        Drain();
      }) {}

const std::string& ScriptOutput::Finish() {
  if (thread_.joinable()) {
    eventfd_write(wake_.get(), 1);
    thread_.join();
  }
  return last_error_;
}

void ScriptOutput::Drain() {
  std::array<LineSplitter, 2> lines = {
      LineSplitter([this](const std::string& line) { sink_("stdout", line); }),
      LineSplitter([this, has_crashed = false](const std::string& line) mutable {
        const std::string shown = WithInputHint(line);
        // torch follows a device's fault with advice, and Python a crash with its stacks.
        has_crashed |= line.starts_with("Fatal Python error");
        if (!NamesDeviceFault(last_error_) && !has_crashed) last_error_ = shown;
        sink_("stderr", shown);
      })};
  std::array<pollfd, 3> polled = {
      {{pipes_[0].get(), POLLIN, 0}, {pipes_[1].get(), POLLIN, 0}, {wake_.get(), POLLIN, 0}}};
  std::array<SecretMask, 2> masks = {mask_, mask_};
  std::array<FloodGate, 2> gates;
  const auto feed = [&](size_t stream, absl::string_view bytes) {
    const absl::Time now = RealClock().Now();
    lines[stream].Feed(gates[stream].Feed(bytes, now), now);
  };
  std::string buffer(1 << 16, '\0');
  // Bounded after Finish: a process that has left the script's group may write for ever.
  for (int reads_left = 16; reads_left > 0;) {
    if (poll(polled.data(), polled.size(), kGatePollMs) < 0) continue;
    bool any = false;
    for (size_t i = 0; i < lines.size(); ++i) {
      feed(i, "");
      if (polled[i].revents == 0) continue;
      any = true;
      const ssize_t count = read(polled[i].fd, buffer.data(), buffer.size());
      if (count > 0) {
        feed(i, masks[i].Feed({buffer.data(), static_cast<size_t>(count)}));
      } else if (count == 0 || errno != EINTR) {
        polled[i].fd = -1;
      }
    }
    if (polled[2].revents != 0) reads_left = any ? reads_left - 1 : 0;
  }
  for (size_t i = 0; i < lines.size(); ++i) {
    feed(i, masks[i].Finish());
    lines[i].Feed(gates[i].Finish(), RealClock().Now());
    lines[i].Flush();
  }
}

}  // namespace gg
