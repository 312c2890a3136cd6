// SPDX-License-Identifier: Apache-2.0
//
// Dissemination for workers in several sites, of any sizes. Each site runs it by itself, and the sites
// run it among each other: a site's first worker sends to another site, to the worker that the first
// one there would have sent to. So each step is a permutation, and keeps the mean, and exactly one
// message leaves and enters each site.
// Thread-safety: as PartnerSchedule.
#ifndef GOSSIPGRAD_CORE_SCHEDULE_BY_SITE_H_
#define GOSSIPGRAD_CORE_SCHEDULE_BY_SITE_H_

#include <memory>
#include <string>
#include <vector>

#include "core/schedule/schedule.h"

namespace gg {

// Does what MakeSchedule does, but dissemination follows `sites`, which is empty or by rank. One site,
// or a site for each worker, changes nothing.
absl::StatusOr<std::unique_ptr<PartnerSchedule>> MakeScheduleForSites(
    absl::string_view name, const ScheduleOptions& options, const std::vector<std::string>& sites);

}  // namespace gg

#endif  // GOSSIPGRAD_CORE_SCHEDULE_BY_SITE_H_
