// SPDX-License-Identifier: Apache-2.0
//
// Machines with fast links between them form a site (docs/reference/long-links.md#sites).
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_CORE_SCHEDULE_SITES_H_
#define GOSSIPGRAD_CORE_SCHEDULE_SITES_H_

#include <string>
#include <vector>

#include "core/ids.h"

namespace gg {

inline constexpr char kSiteLabel[] = "site";

// Returns each member's site, or nothing unless all have one.
inline std::vector<std::string> SitesOf(const View& view) {
  std::vector<std::string> sites;
  for (const Member& member : view.members) {
    const auto label = member.topology.find(kSiteLabel);
    if (label == member.topology.end()) return {};
    sites.push_back(label->second);
  }
  return sites;
}

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SCHEDULE_SITES_H_
