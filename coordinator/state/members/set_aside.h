// SPDX-License-Identifier: Apache-2.0
//
// Sets aside members without which a job would be faster: even their least share takes too long, or
// they stall again and again. They leave the view, rest, and join again like any idle worker. This
// is no failure, and counts against nothing. docs/slow-jobs.md#machines-that-are-set-aside.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SET_ASIDE_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SET_ASIDE_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"
#include "coordinator/state/tuning/step_times.h"

namespace gg {

inline constexpr char kSetAside[] = "SetAside";  // The reason of the event.

// Members that the job would be faster without.
struct Hindrance {
  std::vector<Rank> ranks;
  std::vector<std::string> reasons;  // One for each of them.
  double gain = 0;                   // 0.1 for a tenth more samples per second.
  bool has_lasted = true;            // Otherwise it is too early to act.
};

// Returns the members that may be set aside because even their least share takes too long.
std::optional<Hindrance> FindTooSlow(const Job& job, const StepTimes& times);
Decision SetAside(const ClusterState& state, const Job& job, const Hindrance& hindrance,
                  absl::Time now);
// Part of Tick. It acts in the middle of a freeze too, when nobody reports.
Decision SetAsideStalling(const ClusterState& state, absl::Time now);

// Returns how many workers the job has set aside and could take back.
size_t CountSetAside(const ClusterState& state, const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SET_ASIDE_H_
