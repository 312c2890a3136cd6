// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/health/rounds.h"

#include <algorithm>
#include <vector>

namespace gg {

void Rounds::Begin(uint64_t step) {
  begun_ = true;
  step_ = step;
  const std::vector<RoundNote> notes = notes_->Take();
  // Who was in the same step as we were is to be in the same rounds: else one of us waits for a round that the
  // other only does when it has got something that we bring with a later step (the sample ring).
  for (const RoundNote& note : notes) {
    if (note.place.met_at != met_at_) continue;
    left_out_when_met_ = std::max(left_out_when_met_, note.place.left_out);
  }
  left_out_ = std::max(left_out_, left_out_when_met_);
  now_ = step + left_out_;
  // Who missed us in a round is in the next one by now. One round is no more than the waiting of
  // the others makes good.
  for (const RoundNote& note : notes) {
    if (note.place.round > now_) now_ = note.place.round + 1;
  }
  left_out_ = now_ - step;
  const std::vector<Rank> told_aside = notes_->StepIn(Done());
  for (const RoundNote& note : notes) {
    watch_.Alive(note.from);
    if (note.aside) {
      watch_.StandsAside(note.from, note.place.round);
    } else {
      watch_.StepsIn(note.from);
    }
    // Those who read it begin the round that we are in.
    if (note.question && now_ > 0) notes_->Tell(note.from, Done(), RoundNote::kAnswer);
  }
  AskAround(told_aside, Done());
}

void Rounds::AskAround(const std::vector<Rank>& told_aside, RoundPlace done) {
  for (const Rank rank : told_aside) notes_->Tell(rank, done, RoundNote::kQuestion);
}

void Rounds::MarkIdle() {
  // One that joins the others late is asked before its first step.
  if (!begun_) notes_->Listen();
  notes_->MarkIdle(Place(now_), /*announce=*/false);
}

void Rounds::AllMet() {
  met_at_ = step_ + 1;
  left_out_when_met_ = left_out_;
  notes_->MarkIdle(Place(now_), /*announce=*/true);
}

void Rounds::StopWaiting() {
  alone_ = true;
  notes_->Wake();
  if (on_stop_waiting_) on_stop_waiting_();
}

Rounds::Said Rounds::Await(Rank partner, uint64_t round, Wait wait) {
  const absl::Time until = watch_.WaitUntil(partner, round);
  const absl::Time ask_at = watch_.AskAt(partner);
  // Who leaves rounds out says so unasked, and so does who has missed us: what it sent before that is here, or lost with a connection.
  // Not of the first round: a question about it says the same.
  const auto passed = [&] {
    return round > 0 && notes_->AboutRound(partner, round) == Said::kPassed;
  };
  notes_->Listen(partner);
  if (wait(std::min(ask_at, until), [&] { return alone() || passed(); })) return Said::kNothing;
  if (alone()) return Said::kAside;
  if (passed()) return Said::kPassed;
  if (ask_at >= until && !watch_.Extension(partner, round))
    return watch_.Aside(partner, round) ? Said::kAside : Said::kNothing;
  notes_->Forget(partner);
  notes_->Tell(partner, Place(round > 0 ? round - 1 : 0), RoundNote::kQuestion);
  const auto said = [&] { return notes_->AboutRound(partner, round); };
  const auto enough = [&] { return alone() || said() != Said::kNothing; };
  for (std::optional limit = until; limit; limit = watch_.Extension(partner, round)) {
    if (wait(*limit, enough)) return Said::kNothing;
    if (enough()) break;
  }
  if (alone()) return Said::kAside;
  if (said() == Said::kAside) watch_.StandsAside(partner, round - 1);
  return said();
}

void Rounds::Ask(Rank partner, uint64_t round) {
  if (watch_.WorthWaiting(partner)) {
    notes_->Tell(partner, Place(round), RoundNote::kQuestion);
  }
}

void ShowRound(MetricSink& metrics, const PartnerSchedule& schedule, bool rotate, uint64_t round) {
  const uint64_t finished = round / schedule.round_length();
  metrics.Set(GaugeId::kGossipRound, static_cast<double>(finished + 1));
  metrics.Set(GaugeId::kGossipRotation,
              rotate ? static_cast<double>(schedule.RotationIndex(round)) : 0);
}

}  // namespace gg
