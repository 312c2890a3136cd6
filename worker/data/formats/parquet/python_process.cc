// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/parquet/python_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/descriptor.h"
#include "core/status.h"
#include "platform/spawn.h"

namespace gg {
namespace {

constexpr int kPythonDataDescriptor = 3;
constexpr int kPythonPollMs = 100;
constexpr size_t kMaxKeptMessageBytes = 4096;
constexpr int kShellFoundNoCommand = 127;  // as from the shim of a version manager
// With -c, Python would import a csv.py of the current directory.
constexpr char kPythonPrologue[] =
    "import sys; sys.path[:] = filter(None, sys.path); exec(sys.argv.pop(1))";

struct PipeEnds {
  Descriptor read, write;
};

// The end to write to lies above the descriptors that the child gets.
absl::StatusOr<PipeEnds> MakeChildPipe() {
  int ends[2] = {-1, -1};
  if (pipe2(ends, O_CLOEXEC) != 0) return FileError(errno, "cannot make a pipe");
  const Descriptor low(ends[1]);
  return PipeEnds{Descriptor(ends[0]),
                  Descriptor(fcntl(low.get(), F_DUPFD_CLOEXEC, kPythonDataDescriptor + 1))};
}

absl::StatusOr<pid_t> SpawnPython(const PythonRun& run, int data, int messages) {
  std::vector<std::string> words = {run.interpreter, "-c", kPythonPrologue,
                                    std::string(run.program)};
  words.insert(words.end(), run.arguments.begin(), run.arguments.end());
  return platform::Spawn(
      {.words = std::move(words), .descriptors = {platform::kDevNull, messages, messages, data}});
}

// A child that is killed unless it has ended by itself.
class PythonChild {
 public:
  PythonChild(pid_t pid, int data, int messages)
      : pid_(pid), pipes_{{{data, POLLIN, 0}, {messages, POLLIN, 0}}} {}
  PythonChild(const PythonChild&) = delete;
  PythonChild& operator=(const PythonChild&) = delete;
  ~PythonChild() {
    if (wait_status_) return;
    kill(pid_, SIGKILL);
    TEMP_FAILURE_RETRY(waitpid(pid_, nullptr, 0));
  }

  // Waits briefly for output, and returns whether there was any.
  absl::StatusOr<bool> ReadSome(AppendBytes append) {
    const bool closed = pipes_[0].fd < 0 && pipes_[1].fd < 0;
    if (poll(pipes_.data(), pipes_.size(), closed ? 2 : kPythonPollMs) <= 0) return false;
    GG_RETURN_IF_ERROR(append(Take(pipes_[0])));
    for (const uint8_t byte : Take(pipes_[1])) {
      if (byte != 0) messages_ += static_cast<char>(byte);
    }
    if (messages_.size() > kMaxKeptMessageBytes)
      messages_.erase(0, messages_.size() - kMaxKeptMessageBytes);
    return true;
  }

  // Whether it has ended and all its output has been read.
  bool Ended() {
    int status = 0;
    if (pipes_[0].fd < 0 && pipes_[1].fd < 0 && waitpid(pid_, &status, WNOHANG) != 0)
      wait_status_ = status;
    return wait_status_.has_value();
  }

  // After it has ended.
  absl::Status Outcome(const std::string& interpreter) const {
    const int status = *wait_status_;
    if (status == 0) return absl::OkStatus();
    if (WIFSIGNALED(status)) {
      return absl::FailedPreconditionError(absl::StrCat(interpreter, " was ended by signal ",
                                                        WTERMSIG(status),
                                                        "; is the machine short of memory?"));
    }
    const absl::string_view all = absl::StripAsciiWhitespace(messages_);
    const absl::string_view last_line = all.substr(all.rfind('\n') + 1);
    const int code = WEXITSTATUS(status);
    if (code == kPythonBadInput) return absl::DataLossError(last_line);
    if (code == kPythonLacksModule || code == kShellFoundNoCommand)
      return absl::NotFoundError(absl::StrCat(interpreter, ": ", last_line));
    return absl::FailedPreconditionError(
        absl::StrCat(interpreter, " has failed with status ", code, ": ", last_line));
  }

 private:
  // The result is valid until the next call.
  absl::Span<const uint8_t> Take(pollfd& pipe) {
    if (pipe.revents == 0) return {};
    const ssize_t count = TEMP_FAILURE_RETRY(read(pipe.fd, buffer_.data(), buffer_.size()));
    if (count > 0) return {buffer_.data(), static_cast<size_t>(count)};
    pipe.fd = -1;
    return {};
  }

  const pid_t pid_;
  std::array<pollfd, 2> pipes_;  // of data and of messages
  std::vector<uint8_t> buffer_ = std::vector<uint8_t>(1 << 16);
  std::string messages_;
  std::optional<int> wait_status_;
};

}  // namespace

absl::Status RunPython(const PythonRun& run, const OpenOptions& options, AppendBytes append) {
  GG_ASSIGN_OR_RETURN(PipeEnds data, MakeChildPipe());
  GG_ASSIGN_OR_RETURN(PipeEnds messages, MakeChildPipe());
  GG_ASSIGN_OR_RETURN(const pid_t pid, SpawnPython(run, data.write.get(), messages.write.get()));
  data.write.Close();
  messages.write.Close();
  PythonChild child(pid, data.read.get(), messages.read.get());
  absl::Time deadline = RealClock().Now() + run.max_silence;
  while (!child.Ended()) {
    GG_RETURN_IF_ERROR(options.may_continue());
    GG_ASSIGN_OR_RETURN(const bool heard, child.ReadSome(append));
    if (heard) deadline = RealClock().Now() + run.max_silence;
    if (RealClock().Now() <= deadline) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        run.interpreter, " has written nothing for ", absl::FormatDuration(run.max_silence),
        " and was ended; check the file system and the free memory"));
  }
  return child.Outcome(run.interpreter);
}

}  // namespace gg
