// SPDX-License-Identifier: Apache-2.0
//
// Assigns the steps of the tags on Channel::kTrade, which each kind of job uses for its own ends.
// The numbers are part of the wire contract, and start again in each group. Within a kind they are
// in rising order: Expire drops all lower steps, so what must outlast a range stands above it.
//
// Thread-safety: constants.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_TRADE_STEPS_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_TRADE_STEPS_H_

#include <cstdint>

namespace gg::trade_steps {

// A built-in job gives the steps from 0 to its sample ring (worker/trade/ring_link.h).

// Before any meeting, a script job gathers what its checkpoints say of its set-up, and then what
// makes the models equal.
inline constexpr uint64_t kSetUpResults = 0;
inline constexpr uint64_t kFirstOpeningGather = 1;
// Meeting m, one collective of the script, has the steps from m * kPerMeeting on. It expires them.
inline constexpr uint64_t kPerMeeting = 8;
// One step for each post of a StateFeed.
inline constexpr uint64_t kFirstStatePost = uint64_t{1} << 61;
// One step for each message of a ProgressGossip.
inline constexpr uint64_t kFirstProgress = uint64_t{1} << 62;
// The members agree where they leave the view, also in a built-in job.
inline constexpr uint64_t kCommonStop = uint64_t{1} << 63;
// The last step stays unused: a member waits on it to learn that a peer is lost (kNeverSent).

// A DDP job first agrees on torch's ranks and address.
inline constexpr uint64_t kWorldAgreement = 0;
// One step for each gather of SaveRounds, which expires the earlier ones.
inline constexpr uint64_t kFirstSaveRound = 1;
// The members' results, once the program has ended.
inline constexpr uint64_t kProgramEnd = uint64_t{1} << 31;
// The check that torch's ports are open.
inline constexpr uint64_t kPortAddresses = kProgramEnd + 1;
inline constexpr uint64_t kPortFindings = kProgramEnd + 2;

}  // namespace gg::trade_steps

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_TRADE_STEPS_H_
