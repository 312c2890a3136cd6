// SPDX-License-Identifier: Apache-2.0
//
// Where the wall time of the training loop goes. At every moment the loop is in exactly one phase;
// entering the next closes the one before with the same clock reading, hence the phases add up to
// the wall time without a gap. The exchange runs inside the hooks of forward and backward: its time
// is collected as kExchange and then divided, by what the strategy reports, into waiting for a
// partner, mixing and the rest. Waiting for a neighbour of the sample ring is kCommWait too, and told
// apart from the exchange's by ring_wait(). Thread-safety: thread-compatible; owned by the training thread.
#ifndef GOSSIPGRAD_WORKER_TRAIN_PHASE_TIMER_H_
#define GOSSIPGRAD_WORKER_TRAIN_PHASE_TIMER_H_

#include <array>
#include <cstddef>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "core/clock.h"

namespace gg {

enum class Phase { kData, kForward, kBackward, kOptimizer, kCommWait, kMix, kOther };
inline constexpr size_t kPhaseCount = 7;
inline constexpr std::array<Phase, kPhaseCount> kAllPhases = {
    Phase::kData,     Phase::kForward, Phase::kBackward, Phase::kOptimizer,
    Phase::kCommWait, Phase::kMix,     Phase::kOther};

absl::string_view PhaseName(Phase phase);  // the value of the metric's label `phase`

// What a timer has counted.
struct PhaseTotals {
  std::array<absl::Duration, kPhaseCount> spent{};  // by Phase; kCommWait without the ring
  absl::Duration ring_wait = {};
  absl::Duration wall = {};
  // Not in checkpoints: the time of evaluations, and the part of `wall` in which they were counted.
  absl::Duration evaluation = {}, observed_wall = {};
};

class PhaseTimer {
 public:
  // `clock` must outlive the timer, which goes on from `earlier`.
  explicit PhaseTimer(Clock& clock, const PhaseTotals& earlier = {});

  // Time counts between Start and Stop only, so that evaluation is left out. Start begins in
  // kOther.
  void Start();
  void Stop();

  void Enter(Phase phase) { Switch(static_cast<size_t>(phase)); }

  // Moves `waited` and `mixed` out of the exchange's time since the last call, and the rest of it
  // to kOther. What a strategy claims beyond the time it was given is cut off, so that the sum
  // stays right.
  void DivideExchange(absl::Duration waited, absl::Duration mixed);

  // Takes time that `phase` has had out of all counts, as if the timer had been stopped for it.
  void Discount(Phase phase, absl::Duration time) {
    spent_[static_cast<size_t>(phase)] -= time;
    earlier_ -= time;
  }

  // `from` must have had that time.
  void Move(Phase from, Phase to, absl::Duration time) {
    spent_[static_cast<size_t>(from)] -= time;
    spent_[static_cast<size_t>(to)] += time;
  }

  // Counts a wait that belongs to no step as kCommWait, if the timer was stopped for it.
  void AddWaitBetweenSteps(absl::Duration time) {
    if (running_) return;
    Discount(Phase::kCommWait, -time);
    between_steps_ += time;
  }
  absl::Duration between_steps() const { return between_steps_; }  // by this timer

  // The time that a loader took for a step's samples in the background. It overlaps the phases.
  void AddLoading(absl::Duration time) { loading_ += time; }
  absl::Duration loading() const { return loading_; }  // by this timer

  // For time that is in no phase, because the timer was stopped or it was discounted.
  void AddEvaluation(absl::Duration time) { evaluation_ += time; }
  double evaluation_ratio() const;  // of training and evaluation together, 0..1

  absl::Duration total(Phase phase) const {
    const absl::Duration ring = phase == Phase::kCommWait ? ring_wait() : absl::ZeroDuration();
    return spent_[static_cast<size_t>(phase)] + ring;
  }
  absl::Duration ring_wait() const { return spent_[kRing]; }  // a part of kCommWait
  absl::Duration wall() const;  // sum of the stretches between Start and Stop
  PhaseTotals totals() const;   // after Stop

  // Puts everything until the end of the scope to another phase.
  class Scope {
   public:
    Scope(PhaseTimer& timer, Phase phase) : Scope(timer, static_cast<size_t>(phase)) {}
    static Scope Exchange(PhaseTimer& timer) { return Scope(timer, kExchange); }
    static Scope Ring(PhaseTimer& timer) { return Scope(timer, kRing); }
    ~Scope() { timer_.Switch(before_); }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    Scope(PhaseTimer& timer, size_t slot) : timer_(timer), before_(timer.slot_) {
      timer.Switch(slot);
    }
    PhaseTimer& timer_;
    const size_t before_;
  };

 private:
  // Two more slots: one that DivideExchange empties, one that is shown as kCommWait.
  static constexpr size_t kExchange = kPhaseCount;
  static constexpr size_t kRing = kPhaseCount + 1;

  void Switch(size_t slot);

  Clock& clock_;
  bool running_ = false;
  size_t slot_ = static_cast<size_t>(Phase::kOther);
  absl::Time since_;        // when slot_ was entered
  absl::Time started_;      // last Start
  absl::Duration earlier_;  // wall time of earlier stretches
  absl::Duration between_steps_;
  absl::Duration loading_;
  absl::Duration evaluation_;
  absl::Duration restored_;  // wall time that came from a checkpoint
  std::array<absl::Duration, kPhaseCount + 2> spent_{};
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRAIN_PHASE_TIMER_H_
