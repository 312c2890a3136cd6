// SPDX-License-Identifier: Apache-2.0
#include "worker/train/common_stop.h"

#include <algorithm>
#include <sstream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "worker/elastic/all_gather.h"
#include "worker/transport/sub_group.h"
#include "worker/transport/trade_steps.h"

namespace gg {
namespace {

// A hold is waited for if it ends within either. The coordinator's order comes later than that.
constexpr absl::Duration kMaxHoldTime = absl::Seconds(5);
constexpr uint64_t kMaxHoldSteps = 4;
// A member that is further behind than both would keep the others waiting, so it skips the steps.
constexpr absl::Duration kMaxCatchUpTime = absl::Seconds(20);
constexpr uint64_t kMaxCatchUpSteps = 8;

}  // namespace

CommonStop::CommonStop(PeerGroup& group, std::function<void()> leave)
    : group_(group), leave_(std::move(leave)) {}

void CommonStop::Propose(std::vector<Rank> staying, bool changes_shares) {
  {
    MutexLock lock(&monitor_.mu);
    if (!std::exchange(is_proposed_, true)) {
      const Offer own = OwnOffer(changes_shares);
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

CommonStop::Offer CommonStop::OwnOffer(bool changes_shares) const {
  // Returns the step that this member reaches in that time, or else with that many steps.
  const auto reached = [this](absl::Duration time, uint64_t steps) {
    const int64_t fitting = time / std::max(last_step_, absl::Microseconds(1));
    return ended_ + std::max(steps, static_cast<uint64_t>(fitting));
  };
  if (begun_ == 0) return {};
  if (ended_ == kNever) return {.least = begun_};
  const bool awaits_hold = changes_shares && held_until_ <= reached(kMaxHoldTime, kMaxHoldSteps);
  return {.least = std::max(begun_, awaits_hold ? held_until_ : 0),
          .most = reached(kMaxCatchUpTime, kMaxCatchUpSteps)};
}

// Returns 0 if the members cannot agree.
uint64_t CommonStop::Agree(std::vector<Rank> staying, Offer own, const std::stop_token& stop) {
  const auto members = SubGroup::Create(group_, std::move(staying), {});
  if (!members.ok()) return 0;
  const auto all = AllGather(
      **members, RealClock(), trade_steps::kCommonStop, absl::StrCat(own.least, " ", own.most),
      kTimeout,
      [&stop] { return stop.stop_requested() ? absl::AbortedError("left") : absl::OkStatus(); });
  if (!all.ok()) return 0;
  for (const std::string& text : *all) {
    Offer other;
    if (!(std::istringstream(text) >> other.least >> other.most)) return 0;
    own = {.least = std::max(own.least, other.least), .most = std::min(own.most, other.most)};
  }
  return own.least <= own.most ? own.least : 0;
}

void CommonStop::BeginStep(uint64_t step, uint64_t held_until) {
  {
    MutexLock lock(&monitor_.mu);
    RealClock().Await(
        monitor_, [this] { return !is_proposed_ || agreed_.has_value(); },
        RealClock().Now() + 2 * kTimeout);
    if (is_proposed_) agreed_ = agreed_.value_or(0);
    ended_ = step;
    begun_ = step + 1;
    held_until_ = held_until;
    begun_at_ = RealClock().Now();
  }
  LeaveIfDue();
}

void CommonStop::EndStep(uint64_t held_until) {
  {
    MutexLock lock(&monitor_.mu);
    ended_ = begun_;
    held_until_ = held_until;
    last_step_ = RealClock().Now() - begun_at_;
  }
  LeaveIfDue();
}

void CommonStop::EndTraining() {
  {
    MutexLock lock(&monitor_.mu);
    ended_ = kNever;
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
