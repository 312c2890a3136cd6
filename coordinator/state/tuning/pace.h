// SPDX-License-Identifier: Apache-2.0
//
// What a member has measured of its recent steps and of its link, and what follows for its speed.
// A step's own time is without waiting for others, and includes freezes. coordinator/state/tuning/README.md#tuning.
// Thread-safety: values and pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_PACE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_PACE_H_

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "absl/time/time.h"

namespace gg {

// Sums over some steps.
struct StepTotals {
  double steps = 0;
  double own_seconds = 0;
  double data_seconds = 0;  // of own_seconds
  double wait_seconds = 0;
  double uncontended_seconds = 0;  // own_seconds without waiting for a free core; 0 = not known
  double samples = 0;              // 0 = not known

  double seconds() const { return own_seconds + wait_seconds; }
  double own_step() const { return steps > 0 ? own_seconds / steps : 0; }
  double whole_step() const { return steps > 0 ? seconds() / steps : 0; }
  double step_samples() const { return steps > 0 ? samples / steps : 0; }
  void Add(const StepTotals& other, double weight = 1);
  friend bool operator==(const StepTotals&, const StepTotals&) = default;
};

// A member's own seconds for a step of some size.
struct SizedStep {
  double samples = 0;                // 0 = not known
  double seconds = 0;                // The median of a few reports,
  double shortest = 0, longest = 0;  // and their range.
  friend bool operator==(const SizedStep&, const SizedStep&) = default;
};

// What is still known of a member's speed after it has left the job.
struct MemberSpeed {
  double samples_per_second = 0;  // Of own time, in its last reports; 0 = not known.
  // Around the last large change of its samples. They show which part of a step is fixed.
  SizedStep before = {}, after = {};
  friend bool operator==(const MemberSpeed&, const MemberSpeed&) = default;
};

// Volatile: a restarted coordinator measures again.
struct MemberPace {
  std::deque<StepTotals> reports;  // newest last, bounded
  absl::Time measured_at = absl::InfinitePast();
  double typical_step = 0;  // own seconds, smoothed; 0 = not known
  MemberSpeed speed;
  // The reports since its samples last changed by more than a little, and the step before that change.
  size_t reports_at_size = 0;
  SizedStep former_size;
  // Own time beyond the straggler limit, the steps since it was 0, and when it last was notable.
  double excess_seconds = 0;
  StepTotals in_excess;
  absl::Time strained_at = absl::InfinitePast();
  int times_named = 0;
  absl::Time named_at = absl::InfinitePast();
  double slowness = 0;  // the figure that users see (members/stragglers.h); 0 = not known
  std::optional<absl::Time> entered;  // its first report in the present view
  // The last known values; 0 = none.
  double link_bytes_per_second = 0;
  double link_round_trip_seconds = 0;
  double ring_bytes_per_step = 0;
  friend bool operator==(const MemberPace&, const MemberPace&) = default;
};

// The upper one of two; 0 if there are none.
double UpperMedian(std::vector<double> values);

// `report` has steps and own time. `limit`: the own seconds of a step from which on the member is
// slow; 0 = not known. The member keeps `max_reports`.
void AddSteps(const StepTotals& report, double limit, size_t max_reports, absl::Time now,
              MemberPace* pace);

// Whether the member has lost enough time to be a straggler, unless the others have lost it too.
bool HasExcess(const MemberPace& pace);
// A member has run normally while a suspect lost its time if the suspect's `measured_at` is in
// (after, until]. A pause that all share, such as a script's evaluation, has no such witness.
struct WitnessSpan {
  absl::Time after, until;
};
WitnessSpan WitnessSpanOf(const MemberPace& pace);
// Whether a straggler has been without excess for long enough; longer at each relapse.
bool HasRecovered(const MemberPace& pace);

// The last `seconds` of training, or more to have a few reports.
StepTotals RecentSteps(const MemberPace& pace, double seconds);
// Of the newest report, if that holds a freeze: about how long it was; else 0.
double LastFreeze(const MemberPace& pace);
// The time that the member has lost in one report, if that is far slower than both its neighbours:
// a freeze, an evaluation or a save. Otherwise 0.
double StallIn(const MemberPace& pace, size_t report);

// The part of the member's step that does not shrink with its samples, expressed in samples. It is
// 0 until two sizes were measured, and again once the member's speed has changed. With a `caution`
// of 0 it follows from the medians of the reports, and with 1 it is the least that they allow.
double FixedSamples(const MemberPace& pace, double caution);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_PACE_H_
