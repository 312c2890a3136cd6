// SPDX-License-Identifier: Apache-2.0
//
// Who of a job's members can go on together when the network between them is cut, judged by whom each has said that it does not reach
// (JobMember::misses). Not every pair has tried; but every meeting begins with a message of each rank to the next
// (worker/elastic/dissemination.h), so neighbours that do not miss each other are on one side.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SIDES_H_
#define GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SIDES_H_

#include <vector>

#include "coordinator/state/job.h"

namespace gg {

// The note of a view that is made of one side. Written to the store: never change.
inline constexpr char kPartitioned[] = "Partitioned";

// Those of Remaining(), ascending, of whom none misses another. Of a cut in two the larger side, of equal ones that of the first rank.
// Of any other damage who is left when those with the most broken links are taken out one by one, which need not be the most there are.
std::vector<Rank> LargestSide(const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_MEMBERS_SIDES_H_
