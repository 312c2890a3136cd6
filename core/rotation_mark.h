// SPDX-License-Identifier: Apache-2.0
//
// The mark in a worker's address that allows ScheduleOptions::hold_rotations. Unlike those of
// worker/transport/address_marks.h, the web page reads it too.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_ROTATION_MARK_H_
#define GOSSIPGRAD_CORE_ROTATION_MARK_H_

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "core/ids.h"

namespace gg {

inline constexpr absl::string_view kHoldMark = ";hold";
// Likewise, the worker chooses its partners by site (core/schedule/sites.h).
inline constexpr absl::string_view kSitesMark = ";sites";

// Only gRPC addresses can be those of another release.
inline bool AllHoldRotations(const View& view) {
  return std::ranges::none_of(view.members, [](const Member& member) {
    return absl::StartsWith(member.address, "grpc:") &&
           !absl::StrContains(member.address, kHoldMark);
  });
}

// The worker mixes momentum as fresh_gossip.h and no_wait_gossip.h in worker/exchange describe.
inline constexpr absl::string_view kMomentumMark = ";momentum";

inline bool AllMixMomentum(const View& view) {
  return std::ranges::all_of(view.members, [](const Member& member) {
    return absl::StrContains(member.address, kMomentumMark);
  });
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_ROTATION_MARK_H_
