// SPDX-License-Identifier: Apache-2.0
//
// Workers that train together must have prepared the same thing.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_AGREEMENT_H_
#define GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_AGREEMENT_H_

#include <string>

#include "coordinator/state/job.h"
#include "core/ids.h"

namespace gg {

struct Disagreement {
  Rank rank = -1;       // the odd one out; -1 = all agree
  std::string message;  // names it, what differs and both values
};

// All members are prepared. The odd one out is the first member that is not with the majority (with
// rank 0's side where there is none).
Disagreement FindDisagreement(const Job& job);

// What of a newcomer's report is not as with `member`, who trains already: names it and both values. "" = it may join. What follows
// from the number of workers is not compared.
std::string Difference(const Job& job, const PreparedReport& member,
                       const PreparedReport& newcomer);

inline constexpr char kWorkersDiffer[] = "WorkersDiffer";  // JobNote::reason
inline constexpr size_t kMaxMismatches = 8;                // that one job reports

// Names the traits (gossipgrad.v1.Prepared) in which `member` differs from `other`; "" = none.
std::string Mismatch(const JobMember& member, const JobMember& other);

// The first of those that share the most traits with others.
const JobMember& TypicalMember(const Job& job);

// What a later start is compared with: code and versions may change on purpose during a pause.
std::optional<JobMember> WithDataTraits(const JobMember& member);

// Of each member against the typical one, and of that against its predecessor,
// unless the job has reported it.
std::vector<Disagreement> FindMismatches(const Job& job);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_LIFECYCLE_AGREEMENT_H_
