// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/arrivals.h"

#include <algorithm>
#include <utility>

namespace gg {
namespace {

constexpr int kHabit = 5, kRecovered = 3;  // meetings
// Of own steps: who is less late than this takes hardly more than three times as long for a step, and is worth it.
constexpr int kLateBySteps = 2;
// In every round somebody meets the slow one, and who waits holds up the others too: this is what it may cost them all.
// It takes a slow worker some steps to find out that nobody waits for it.
constexpr int kDenials = 12;
constexpr int kGlances = 128;  // to a step

}  // namespace

void Arrivals::Stepped(absl::Duration busy) {
  steps_[stepped_++ % kSteps] = busy;
  if (stepped_ < kSteps) return;
  std::array<absl::Duration, kSteps> sorted = steps_;
  std::nth_element(sorted.begin(), sorted.begin() + kSteps / 2, sorted.end());
  step_ = sorted[kSteps / 2];
}

bool Arrivals::Came(Rank peer, uint64_t round, absl::Duration waited) {
  Peer& p = peers_[static_cast<size_t>(peer)];
  if (p.round == round) {
    p.waited += waited;
    return false;
  }
  // The meeting before is complete.
  if (p.waited >= Tolerance()) {
    ++p.late_meetings;
    p.in_vain += p.waited;
    p.in_time = 0;
  } else if (++p.in_time >= (p.slow ? kRecovered : 1)) {
    p.late_meetings = 0;
    p.in_vain = absl::ZeroDuration();
    p.slow = false;
  }
  p.round = round;
  p.waited = waited;
  const bool slow = p.late_meetings >= kHabit && p.in_vain >= enough_;
  return slow && !std::exchange(p.slow, true);
}

void Arrivals::SaysLate(Rank peer, bool late) {
  Peer& p = peers_[static_cast<size_t>(peer)];
  const bool was_late = std::exchange(p.says_late, late);
  p.denials = late || !p.slow ? 0 : p.denials + 1;
  if (!p.slow || late || (!was_late && p.denials < kDenials)) return;
  const uint64_t round = p.round;
  p = Peer();
  p.round = round;
}

bool Arrivals::Slow(Rank peer) const {
  const Peer& p = peers_[static_cast<size_t>(peer)];
  return p.slow || p.says_late;
}

bool Arrivals::AnySlow() const {
  return std::any_of(peers_.begin(), peers_.end(),
                     [](const Peer& p) { return p.slow || p.says_late; });
}

absl::Duration Arrivals::Tolerance() const {
  return kLateBySteps * step_;
}

absl::Duration Arrivals::Patience(uint64_t round) const {
  // One that was slow before the members met says so before our own pace is known.
  const absl::Duration step = stepped_ < kSteps ? steps_.front() : step_;
  return round % kProbeEvery == 0 ? kLateBySteps * step : step / kGlances;
}

}  // namespace gg
