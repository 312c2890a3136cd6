// SPDX-License-Identifier: Apache-2.0
//
// Why workers cannot reach another one, and what to do: for job events and `ggctl doctor`.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_REACH_H_
#define GOSSIPGRAD_CORE_REACH_H_

#include <string>

namespace gg {

// As gossipgrad.v1.ReachOutcome.
enum class Reachability {
  kUnknown,
  kConnected,
  kRefused,
  kTimedOut,
  kNoRoute,
  kUnknownName,
  kMisdirected,
  kFailed,
  kNotTrusted,
  kMtu
};

struct UnreachedWorker {
  std::string id, host;
  std::string address;      // HOST:PORT, as announced
  std::string nat_address;  // "" = it is not behind NAT
};

struct ReachAdvice {
  std::string cause, remedy;
};

// `detail`: the system's words.
ReachAdvice ExplainUnreached(Reachability outcome, const std::string& detail,
                             const UnreachedWorker& peer);

// Whether it announces the address of its NAT.
bool AnnouncesNat(const UnreachedWorker& worker);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_REACH_H_
