// SPDX-License-Identifier: Apache-2.0
//
// Which round this worker is in. Exchanges are numbered by rounds, and so are the schedules and the
// tags. A round is the step plus what this worker has left out: one that was away goes on with the
// round of those it meets (round_notes.h), because a partner that has passed a round sends nothing
// of it any more. Rounds only grow; without faults they are the steps. A method that exchanges only
// in some steps numbers those alone, and calls Continue in the others.
//
// Thread-safety: thread-compatible, except StopWaiting.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_ROUNDS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_ROUNDS_H_

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "core/metrics/sink.h"
#include "core/schedule/schedule.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/health/partner_watch.h"
#include "worker/exchange/messaging/round_notes.h"

namespace gg {

class Rounds final : public StragglerControl {
 public:
  // `group` and `watch` must outlive the use of this.
  Rounds(PeerGroup& group, int size, PartnerWatch& watch)
      : notes_(RoundNotes::Create(group, size)), watch_(watch) {}
  ~Rounds() override { notes_->Close(); }

  // Answers who asks where we are, and finds the round of this step.
  void Begin(uint64_t step);
  // A step begins that has no round: this worker is no longer idle.
  void Continue() { AskAround(notes_->StepIn(Place(now_)), Place(now_)); }
  // Undoes a MarkIdle within the present round.
  void Resume() { AskAround(notes_->StepIn(Done()), Done()); }
  uint64_t now() const { return now_; }
  // Of this view.
  uint64_t steps_done() const { return begun_ ? step_ + 1 : 0; }

  void MarkIdle() override;
  void AllMet() override;
  void StopWaiting() override;  // ends the waits of Await
  uint64_t skipped_rounds() const override { return left_out_; }
  void SkipRounds(uint64_t at_least) override { left_out_ = std::max(left_out_, at_least); }

  bool alone() const { return alone_; }
  // Before the first step. StopWaiting then calls `stop` too.
  void OnStopWaiting(std::function<void()> stop) { on_stop_waiting_ = std::move(stop); }
  // As RoundNotes: lets waits of Await look at `enough` again.
  void OnNews(std::function<void()> wake) { notes_->OnNews(std::move(wake)); }
  // As RoundNotes.
  void HeldBack(std::function<bool(Rank peer, uint64_t round)> held_back) {
    notes_->HeldBack(std::move(held_back));
  }
  void OnAwaited(std::function<void(Rank peer, uint64_t round)> awaited) {
    notes_->OnAwaited(std::move(awaited));
  }

  // Waits for what `partner` does in `round`, as long as that makes sense. `wait` waits until a time, until
  // `enough` is true, or until there is no more to wait for, when it returns true. A partner that lets
  // itself be waited for is asked where it is. Returns what it has said where that has ended the wait.
  using Wait = absl::FunctionRef<bool(absl::Time until, absl::FunctionRef<bool()> enough)>;
  using Said = RoundNotes::Said;
  Said Await(Rank partner, uint64_t round, Wait wait);
  // Nothing of `round` has come from the partner: it is asked where it is.
  void Ask(Rank partner, uint64_t round);

 private:
  const std::shared_ptr<RoundNotes> notes_;
  PartnerWatch& watch_;
  std::atomic<bool> alone_ = false;
  std::function<void()> on_stop_waiting_;
  RoundPlace Place(uint64_t round) const {
    return {.round = round, .met_at = met_at_, .left_out = left_out_when_met_};
  }
  // Of the last round that is over while we are in the present one.
  RoundPlace Done() const { return Place(now_ > 0 ? now_ - 1 : 0); }

  // Those who were told to continue without us hear that we are back, and say how far they have come.
  void AskAround(const std::vector<Rank>& told_aside, RoundPlace done);

  bool begun_ = false;              // a step of this view
  uint64_t step_ = 0;               // the present one
  uint64_t left_out_ = 0;           // rounds
  uint64_t now_ = 0;                // step + left_out_
  uint64_t met_at_ = 0;             // the step that followed the last AllMet
  uint64_t left_out_when_met_ = 0;  // the most of anybody's that we know of
};

// Sets the gauges of the schedule's round and rotation in exchange round `round`.
void ShowRound(MetricSink& metrics, const PartnerSchedule& schedule, bool rotate, uint64_t round);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_HEALTH_ROUNDS_H_
