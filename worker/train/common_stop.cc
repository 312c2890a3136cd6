// SPDX-License-Identifier: Apache-2.0
#include "worker/train/common_stop.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "worker/elastic/all_gather.h"
#include "worker/transport/sub_group.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

// A hold is waited for if it ends within either. The coordinator's order comes later than that.
constexpr absl::Duration kMaxHoldTime = absl::Seconds(5);
constexpr uint64_t kMaxHoldSteps = 4;

}  // namespace

CommonStop::CommonStop(PeerGroup& group, std::function<void()> leave)
    : group_(group), leave_(std::move(leave)) {}

void CommonStop::Propose(std::vector<Rank> staying, bool changes_shares) {
  {
    MutexLock lock(&monitor_.mu);
    if (!std::exchange(is_proposed_, true)) {
      const uint64_t own = std::max(begun_, changes_shares ? held_until_ : 0);
      thread_ =
          std::jthread([this, staying = std::move(staying), own](const std::stop_token& stop) {
            const uint64_t agreed = Agree(staying, own, stop);
            {
              MutexLock done(&monitor_.mu);
              agreed_ = agreed_.value_or(agreed);
              monitor_.changed.NotifyAll();
            }
            LeaveIfDue();
          });
      return;
    }
    agreed_ = 0;
    monitor_.changed.NotifyAll();
  }
  LeaveIfDue();
}

bool CommonStop::is_proposed() const {
  MutexLock lock(&monitor_.mu);
  return is_proposed_;
}

// Returns 0 if the members cannot agree.
uint64_t CommonStop::Agree(std::vector<Rank> staying, uint64_t own, const std::stop_token& stop) {
  const auto members = SubGroup::Create(group_, std::move(staying), {});
  if (!members.ok()) return 0;
  const auto all = AllGather(
      **members, RealClock(), trade_steps::kCommonStop, absl::StrCat(own), kTimeout,
      [&stop] { return stop.stop_requested() ? absl::AbortedError("left") : absl::OkStatus(); });
  if (!all.ok()) return 0;
  for (const std::string& text : *all) {
    uint64_t step = 0;
    if (!absl::SimpleAtoi(text, &step)) return 0;
    own = std::max(own, step);
  }
  return own;
}

void CommonStop::BeginStep(uint64_t step) {
  {
    MutexLock lock(&monitor_.mu);
    RealClock().Await(
        monitor_, [this] { return !is_proposed_ || agreed_.has_value(); },
        RealClock().Now() + 2 * kTimeout);
    if (is_proposed_) agreed_ = agreed_.value_or(0);
    ended_ = step;
    begun_ = step + 1;
    begun_at_ = RealClock().Now();
  }
  LeaveIfDue();
}

void CommonStop::EndStep(uint64_t held_until) {
  {
    MutexLock lock(&monitor_.mu);
    ended_ = begun_;
    const uint64_t steps = held_until - std::min(held_until, ended_);
    const bool is_soon =
        steps <= kMaxHoldSteps || (RealClock().Now() - begun_at_) * steps <= kMaxHoldTime;
    held_until_ = is_soon ? held_until : 0;
  }
  LeaveIfDue();
}

void CommonStop::EndTraining() {
  {
    MutexLock lock(&monitor_.mu);
    ended_ = std::numeric_limits<uint64_t>::max();
  }
  LeaveIfDue();
}

void CommonStop::LeaveIfDue() {
  {
    MutexLock lock(&monitor_.mu);
    if (!agreed_.has_value() || ended_ < *agreed_) return;
  }
  leave_();
}

}  // namespace gg
