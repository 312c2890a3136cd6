// SPDX-License-Identifier: Apache-2.0
#include "worker/transport/verbs/verbs_loop.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <thread>
#include <utility>

namespace gg::verbs {
namespace {

// About what it takes to be woken up: polling for longer than that costs more than it saves.
constexpr absl::Duration kPollAfterCompletion = absl::Microseconds(20);
// Who never sleeps is not woken by the events of a device, and looks for them so often.
constexpr absl::Duration kPollBetweenEvents = absl::Milliseconds(1);

}  // namespace

VerbsLoop::VerbsLoop(Clock& clock, VerbsTransportOptions::Polling polling,
                     std::vector<CompletionSource*> sources)
    : Loop(clock),
      polling_(polling),
      sources_(std::move(sources)),
      bell_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      news_(1 + 2 * sources_.size()) {
  Start();
}

VerbsLoop::~VerbsLoop() {
  Stop();
  close(bell_);
}

bool VerbsLoop::TakeCompletions() {
  bool any = false;
  for (CompletionSource* const source : sources_) any |= source->Poll([this] { SetAwake(); });
  if (!any) return false;
  if (polling_ == VerbsTransportOptions::Polling::kAdaptive) {
    poll_until_ = Now() + kPollAfterCompletion;
  }
  return true;
}

void VerbsLoop::Wait(absl::Time deadline) {
  const bool busy = polling_ == VerbsTransportOptions::Polling::kBusy;
  do {
    if (TakeCompletions()) return;
    if (rung_.exchange(false)) return;
    std::this_thread::yield();  // a peer on the same processor
  } while (Now() < std::min(deadline, poll_until_));
  if (busy) {
    poll_until_ = Now() + kPollBetweenEvents;
  } else {
    for (CompletionSource* const source : sources_) source->Arm();
    if (TakeCompletions()) return;  // what came before Arm() is not told of
  }
  news_[0] = {bell_, POLLIN, 0};
  for (size_t i = 0; i < sources_.size(); ++i) {
    const std::array<int, 2> fds = sources_[i]->fds();
    for (const size_t half : {0, 1}) news_[1 + 2 * i + half] = {fds[half], POLLIN, 0};
  }
  const absl::Duration left =
      busy ? absl::ZeroDuration() : std::max(deadline - Now(), absl::ZeroDuration());
  const timespec timeout = absl::ToTimespec(std::min(left, absl::Hours(1)));
  if (ppoll(news_.data(), news_.size(), &timeout, nullptr) <= 0) return;
  SetAwake();
  if (news_[0].revents != 0) {
    eventfd_t unused = 0;
    eventfd_read(bell_, &unused);
    rung_ = false;
  }
  for (size_t i = 0; i < sources_.size(); ++i) {
    if (news_[1 + 2 * i].revents != 0 || news_[2 + 2 * i].revents != 0) sources_[i]->HandleEvents();
  }
  TakeCompletions();
}

void VerbsLoop::Wake() {
  rung_ = true;
  eventfd_write(bell_, 1);
}

}  // namespace gg::verbs
