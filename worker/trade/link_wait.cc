// SPDX-License-Identifier: Apache-2.0
#include "worker/trade/link_wait.h"

#include <algorithm>
#include <utility>

namespace gg {

void LinkWait::Use(std::shared_ptr<RingLink> link) {
  MutexLock lock(&mu_);
  link_ = std::move(link);
}

bool LinkWait::ForArrival(uint64_t trade, absl::Time due, absl::Time deadline, Of whose) {
  const auto over = [this, trade]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return link_->arrived(trade) || !link_->left_failure().ok() || !link_->right_failure().ok();
  };
  return Await(
      over, [this, trade] { link_->AskAgain(trade); }, due, deadline, whose);
}

bool LinkWait::ForAcknowledgement(size_t most, absl::Time deadline, Of whose) {
  absl::Time due;
  {
    MutexLock lock(&link_->mu());
    due = link_->unacknowledged_due();
  }
  const auto over = [this, most]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return link_->unacknowledged() <= most || !link_->left_failure().ok();
  };
  return Await(
      over, [this] { link_->AskWhatArrived(); }, due, deadline, whose);
}

bool LinkWait::Await(absl::FunctionRef<bool()> over, absl::FunctionRef<void()> ask, absl::Time due,
                     absl::Time deadline, Of whose) {
  const absl::Time begin = clock_.Now();
  const absl::Duration timeout = deadline - begin;
  Monitor& monitor = link_->monitor();
  const auto enough = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return over() || (whose == Of::kStep && link_->neighbour_owes());
  };
  for (;;) {
    bool done = false;
    {
      MutexLock lock(&monitor.mu);
      clock_.Await(
          monitor, [&] { return alone_ || enough(); }, std::min(deadline, std::max(due, ask_at_)));
      done = enough();
    }
    if (done) period_ = first_period_;
    if (done || alone_) break;
    const absl::Time now = clock_.Now();
    if (now >= due && now >= ask_at_) {
      ask();
      ask_at_ = now + period_;
      period_ = std::min(2 * period_, 8 * first_period_);
    }
    // A step continues without the samples, but the end of a drain is an error.
    if (now >= deadline && whose == Of::kDrain) deadline = now + timeout - link_->Silence();
    if (now >= deadline) break;
  }
  waited_ += clock_.Now() - begin;
  MutexLock lock(&monitor.mu);
  return over();
}

void LinkWait::GoAlone() {
  alone_ = true;
  MutexLock lock(&mu_);
  if (link_ != nullptr) link_->Wake();
}

}  // namespace gg
