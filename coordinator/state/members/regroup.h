// SPDX-License-Identifier: Apache-2.0
//
// A running job goes on with other members: a new view of those who train on and of who joins, ranks dense in the old order, and
// the order to go on in it. Who has finished keeps its result and needs no view; where nobody else is left the job has succeeded.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_REGROUP_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_REGROUP_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "coordinator/state/decide.h"

namespace gg {

struct Leaver {
  Rank rank = 0;
  MemberPhase phase = MemberPhase::kLost;
  std::string reason;
  absl::Duration set_aside_for = {};  // As in Rest.
};

struct Regrouping {
  ViewChange change = ViewChange::kLost;
  std::vector<Leaver> leavers;
  std::vector<WorkerInfo> newcomers;
  std::vector<std::string> renewed;  // members whose own model is not to be used any more, by id
  std::string note;                  // one CamelCase word
  std::string message;               // what has happened; how many go on is added
  std::string worker_id;
  std::optional<ExchangeTuning> tuning;  // empty: the job's is carried over (tuning/shares.h)
};

// `job` is RUNNING or COMPLETING, and somebody goes on or has finished.
Decision Regroup(const ClusterState& state, const Job& job, const Regrouping& how, absl::Time now);

// `leavers`, which are there, have to leave, and are told why. Somebody else must go on.
Decision Evict(const ClusterState& state, const Job& job, const std::vector<Leaver>& leavers,
               absl::Time now);

// What all members have to do together has been broken off although nobody is gone, for instance by a damaged message: they begin a new
// view with what they have, a bounded number of times while the job gets no further. Where that has not helped twice and some do not reach
// others, the largest side goes on (sides.h). No events: there is no reason to.
Decision MeetAgain(const ClusterState& state, const Job& job, Rank rank,
                   const input::WorkerIncident& in, absl::Time now);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_REGROUP_H_
