// SPDX-License-Identifier: Apache-2.0
//
// What an exchange costs on the measured links, and the mildest settings that hide it.
// docs/protocols.md#tuning. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_LINKS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_LINKS_H_

#include <optional>

#include "coordinator/state/job.h"
#include "core/spec/exchange/plan.h"

namespace gg {

struct LinkFacts {
  double bytes_per_second = 0;    // of the slowest link; a lower bound
  double round_trip_seconds = 0;  // of the longest
  double step_seconds = 0;        // the members' median own time
  double wait_seconds = 0;        // per step, likewise
  double ring_bytes_per_step = 0;
  double parameters = 0;
  double parameter_bytes = 4;  // of one, without an encoding
  int workers = 0;
  bool no_wait = false;
  bool keeps_up = false;  // the link carries the present exchange in time
};

// Empty until enough members have measured their link. Either every member has measured steps, or
// all have reported only their first step, whose time is an upper bound.
std::optional<LinkFacts> MeasuredLinks(const Job& job);

// The time in which the link carries the bytes that `exchange` sends per step.
double TransferSeconds(const ExchangeSpec& exchange, const LinkFacts& link);
// Whether the link is slow enough to explain waiting, with `exchange` and the sample ring.
bool LinkMatters(const ExchangeSpec& exchange, const LinkFacts& link);
// Whether workers wait, or out of lock step exchange too seldom, and the link explains it. Busy cores alone never do.
bool IsLinkBound(const ExchangeSpec& exchange, const LinkFacts& link);

// For a job with IsTunable(spec). The result has no shares, and is empty if the spec will do or
// nothing may be changed. If nothing hides the exchange, it has the strongest settings.
ViewTuning FitToLink(const JobSpec& spec, const LinkFacts& link);
// Whether FitToLink gives `present`, which has no shares, for a link within a margin of this one.
bool StillFits(const JobSpec& spec, const LinkFacts& link, const ViewTuning& present);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_LINKS_H_
