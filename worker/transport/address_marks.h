// SPDX-License-Identifier: Apache-2.0
//
// What a worker's address says about its release. All members of a view see the same addresses, so
// they agree on what the view can do without a message. Earlier releases ignore the marks.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_WORKER_TRANSPORT_ADDRESS_MARKS_H_
#define GOSSIPGRAD_WORKER_TRANSPORT_ADDRESS_MARKS_H_

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "core/ids.h"

namespace gg {

// The worker passes a model on to other joining workers, and accepts one from them.
inline constexpr absl::string_view kRelayMark = ";relay";

// Only gRPC addresses can be those of another release.
inline bool AllRelay(const View& view) {
  return std::ranges::none_of(view.members, [](const Member& member) {
    return absl::StartsWith(member.address, "grpc:") &&
           !absl::StrContains(member.address, kRelayMark);
  });
}

// The worker reads and writes the messages of worker/wire/widening.h.
inline constexpr absl::string_view kWidenMark = ";widen";

inline bool AllWiden(const View& view) {
  return std::ranges::all_of(view.members, [](const Member& member) {
    return absl::StrContains(member.address, kWidenMark);
  });
}

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_TRANSPORT_ADDRESS_MARKS_H_
