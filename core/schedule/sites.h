// SPDX-License-Identifier: Apache-2.0
//
// Machines with fast links between them form a site (docs/reference/long-links.md#sites).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SCHEDULE_SITES_H_
#define GOSSIPGRAD_CORE_SCHEDULE_SITES_H_

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "core/ids.h"
#include "core/rotation_mark.h"

namespace gg {

inline constexpr char kSiteLabel[] = "site";

// Returns each member's site, or nothing unless all have one and all choose partners by it.
inline std::vector<std::string> SitesOf(const View& view) {
  std::vector<std::string> sites;
  for (const Member& member : view.members) {
    const auto label = member.topology.find(kSiteLabel);
    // Only gRPC addresses can be those of another release.
    const bool is_old =
        absl::StartsWith(member.address, "grpc:") && !absl::StrContains(member.address, kSitesMark);
    if (label == member.topology.end() || is_old) return {};
    sites.push_back(label->second);
  }
  return sites;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SCHEDULE_SITES_H_
