// SPDX-License-Identifier: Apache-2.0
//
// Who has which steps of the tags on Channel::kCollective, within one section of a view; in rising order. The order matters: an average
// lets all numbers below its own expire on its worker, so what may be under way beside one stands above them all.
// Thread-safety: constants.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_COLLECTIVE_NUMBERS_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_COLLECTIVE_NUMBERS_H_

#include <cstdint>
#include <limits>

namespace gg {

// Before the first step.
inline constexpr uint64_t kSpeedsAverage = 0;  // for batches in proportion to speed
inline constexpr uint64_t kBoundsPass = 1;     // of the muster
inline constexpr uint64_t kStandingPass = 2;   // likewise
inline constexpr uint64_t kOffersPass = 4;     // which checkpoint to begin with
inline constexpr uint64_t kTraitsPass = 5;     // what the workloads have in common
inline constexpr uint64_t kSitePings = 6;      // the round trips between the members
inline constexpr uint64_t kSitesPass = 7;      // what those have shown
inline constexpr uint64_t kOpeningAverage = 16;

// Step t has those from (t + 1) kCollectivesPerStep on: first the lanes of Averager, then what ReplicaAverage does after the step.
inline constexpr uint64_t kCollectivesPerStep = 1 << 16;
inline constexpr uint64_t kFirstReplicaAverage = kCollectivesPerStep - 256;

// Added to the number of a closing average, which is above those of all rounds then.
inline constexpr uint64_t kFirstClosing = uint64_t{1} << 61;

// These never expire. A member may be in its closing average while a newcomer still asks it for the model.
inline constexpr uint64_t kFirstRollCall = uint64_t{1} << 62;
inline constexpr uint64_t kFirstEpochBarrier = kFirstRollCall + 16;  // one for each round
inline constexpr uint64_t kSampleHandover = kFirstEpochBarrier + 64;
inline constexpr uint64_t kReadReports = kSampleHandover + 1;
inline constexpr uint64_t kWriterPauses = kReadReports + 1;
inline constexpr uint64_t kWritersFarewell = kWriterPauses + 1;
inline constexpr uint64_t kFirstHandover = kFirstRollCall + kCollectivesPerStep;
inline constexpr uint64_t kTransferHeartbeats = kFirstHandover + kCollectivesPerStep;
inline constexpr uint64_t kNeverSent = std::numeric_limits<uint64_t>::max();

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_COLLECTIVE_NUMBERS_H_
