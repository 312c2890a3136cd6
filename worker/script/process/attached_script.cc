// SPDX-License-Identifier: Apache-2.0
#include "worker/script/process/attached_script.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "worker/script/link/frames.h"

namespace gg {
namespace {

constexpr absl::Duration kParentPoll = absl::Milliseconds(100);
// For the job's reason to reach the coordinator before the worker leaves.
constexpr absl::Duration kReportDelay = absl::Seconds(1);

}  // namespace

class AttachedScript::Borrowed final : public ScriptProcess {
 public:
  explicit Borrowed(AttachedScript& owner) : owner_(owner) {}
  int socket() const override { return owner_.socket_.get(); }
  int pid() const override { return owner_.parent_; }
  std::optional<ScriptExit> Exited(bool closed) override {
    if (!closed && getppid() == owner_.parent_) return std::nullopt;
    // Its status is known only to its own parent; an exception would have come as `error`.
    return owner_.done_ ? ScriptExit{.code = 0} : ScriptExit();
  }
  void SetDone(bool done) override { owner_.done_ = done; }

 private:
  AttachedScript& owner_;
};

absl::StatusOr<std::unique_ptr<AttachedScript>> AttachedScript::Make(
    int socket, std::function<void(std::string)> exit) {
  struct stat file {};
  if (fstat(socket, &file) != 0 || !S_ISSOCK(file.st_mode)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "descriptor ", socket, " is not an open socket: this flag is for gossipgrad.join()"));
  }
  fcntl(socket, F_SETFD, FD_CLOEXEC);
  return std::unique_ptr<AttachedScript>(new AttachedScript(socket, std::move(exit)));
}

AttachedScript::AttachedScript(int socket, std::function<void(std::string)> exit)
    : socket_(socket), exit_(std::move(exit)), watcher_([this] { Watch(); }) {}

AttachedScript::~AttachedScript() {
  {
    MutexLock lock(&monitor_.mu);
    ending_ = true;
    monitor_.changed.NotifyAll();
  }
  watcher_.join();
}

absl::StatusOr<std::unique_ptr<ScriptProcess>> AttachedScript::Take() {
  if (!taken_.exchange(true)) return std::make_unique<Borrowed>(*this);
  return absl::ResourceExhaustedError(
      "the script that started this worker has had its job: start the script again");
}

void AttachedScript::Dismiss(const std::string& reason) {
  MutexLock lock(&monitor_.mu);
  if (!dismissed_.empty()) return;
  dismissed_ = reason.empty() ? "the job is over" : reason;
  taken_ = true;
  SendScriptStop(socket_.get(), dismissed_);
}

bool AttachedScript::Gone() const {
  pollfd closed{socket_.get(), POLLRDHUP, 0};
  return getppid() != parent_ || poll(&closed, 1, 0) > 0;
}

void AttachedScript::Watch() {
  std::string reason;
  {
    MutexLock lock(&monitor_.mu);
    const auto ends_within = [this](absl::Duration time) ABSL_NO_THREAD_SAFETY_ANALYSIS {
      return RealClock().Await(
          monitor_, [this]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return ending_; },
          RealClock().Now() + time);
    };
    while (dismissed_.empty() && (!Gone() || done_)) {
      if (ends_within(kParentPoll)) return;
    }
    if (ends_within(kReportDelay)) return;
    reason = dismissed_.empty() ? "the script that started this worker is gone" : dismissed_;
  }
  exit_(std::move(reason));
}

}  // namespace gg
