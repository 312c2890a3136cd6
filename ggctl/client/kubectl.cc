// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/kubectl.h"

#include <signal.h>
#include <sys/wait.h>

#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/status.h"
#include "platform/file.h"

namespace gg {
namespace {

constexpr size_t kMostSaid = 1 << 20;
constexpr int kNoSuchProgram = 127;  // as env and shells say it

}  // namespace

absl::StatusOr<std::unique_ptr<Kubectl>> Kubectl::Make(std::vector<std::string> options) {
  GG_ASSIGN_OR_RETURN(const std::string parent, TempFolder::Parent());
  GG_ASSIGN_OR_RETURN(std::unique_ptr<TempFolder> folder, TempFolder::Make(parent));
  return std::unique_ptr<Kubectl>(new Kubectl(std::move(options), std::move(folder)));
}

Kubectl::~Kubectl() {
  Stop();
}

void Kubectl::Stop() {
  if (running_ < 0) return;
  kill(running_, SIGKILL);  // it holds nothing but connections
  waitpid(running_, nullptr, 0);
  running_ = -1;
}

absl::Status Kubectl::Start(const std::vector<std::string>& arguments) {
  Stop();
  end_.reset();
  std::error_code none_before;
  std::filesystem::remove(log(), none_before);
  std::vector<std::string> argv = {"/usr/bin/env", "kubectl"};
  argv.insert(argv.end(), arguments.begin(), arguments.end());
  argv.insert(argv.end(), options_.begin(), options_.end());
  GG_ASSIGN_OR_RETURN(running_, Spawn({.argv = argv, .environment = {}, .log_path = log()}));
  return absl::OkStatus();
}

std::optional<ChildExit> Kubectl::Ended() {
  if (running_ >= 0) end_ = TryReap(running_);
  if (end_.has_value()) running_ = -1;
  return end_;
}

std::string Kubectl::Said() const {
  return platform::ReadFile(log(), kMostSaid).value_or("");
}

absl::StatusOr<std::string> Kubectl::Run(const std::vector<std::string>& arguments,
                                         Signals* signals) {
  GG_RETURN_IF_ERROR(Start(arguments));
  while (!Ended().has_value()) {
    // The end of a child is a signal too.
    if (Signals::IsStop(signals->Wait(absl::Seconds(1))))
      return absl::CancelledError("interrupted");
  }
  if (!end_->signalled && end_->code == 0) return Said();
  if (end_->code == kNoSuchProgram)
    return absl::NotFoundError("kubectl not found: install it, or add its directory to PATH");
  // What it has tried comes first, what is wrong last.
  const std::string text = Said();
  const absl::string_view said = absl::StripAsciiWhitespace(text);
  return absl::UnavailableError(absl::StrCat("kubectl ", arguments.front(), " ", end_->ToString(),
                                             ": ", said.substr(said.rfind('\n') + 1)));
}

}  // namespace gg
