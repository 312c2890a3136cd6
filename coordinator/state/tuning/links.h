// SPDX-License-Identifier: Apache-2.0
//
// What an exchange costs on the measured links, and the settings that reach a loss soonest.
// coordinator/state/tuning/README.md#tuning. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_COORDINATOR_STATE_TUNING_LINKS_H_
#define GOSSIPGRAD_COORDINATOR_STATE_TUNING_LINKS_H_

#include <optional>

#include "absl/strings/string_view.h"
#include "coordinator/state/job.h"
#include "core/spec/exchange/plan.h"

namespace gg {

struct LinkFacts {
  double bytes_per_second = 0;    // a worker's part of the slowest link; a lower bound
  double round_trip_seconds = 0;  // of the longest
  double step_seconds = 0;        // the members' median own time
  double wait_seconds = 0;        // per step, likewise
  double ring_bytes_per_step = 0;
  double parameters = 0;
  double parameter_bytes = 4;  // of one, without an encoding
  int workers = 0;
  double total_steps = 0;
  bool has_rare_rows = false;    // as any member reports
  bool keeps_up = false;         // the link carries the present exchange in time
  double signs_seconds = 0;      // that sign-mean adds to a step; 0: some member cannot run it
  int owner_cpus = 1;            // Every member has so many for its answers in sign-mean.
  ExchangeTuning defaults = {};  // They fill each tuning (core/spec/exchange/defaults.h).
};

// Empty until enough members have measured their link. Either every member has measured steps, or
// all have reported only their first step, whose time is an upper bound.
std::optional<LinkFacts> MeasuredLinks(const Job& job);

// The exchange as a view with these settings runs it.
ExchangeSpec WithSettings(const ExchangeSpec& exchange, const LinkFacts& link,
                          const ExchangeTuning& settings = {});

// These four take a result of WithSettings.
// The time in which the link carries the bytes that `exchange` sends per step.
double TransferSeconds(const ExchangeSpec& exchange, const LinkFacts& link);
// The same with the round trips. No step is shorter, however little it computes.
double ExchangeSeconds(const ExchangeSpec& exchange, const LinkFacts& link);
// Whether the link is slow enough to explain waiting, with `exchange` and the sample ring.
bool LinkMatters(const ExchangeSpec& exchange, const LinkFacts& link);
// Whether workers wait, and the link explains it. Busy cores alone never do.
bool IsLinkBound(const ExchangeSpec& exchange, const LinkFacts& link);

// The functions below are for a job with IsTunable(spec).

struct Forecast {
  double step_seconds = 0;  // with waiting
  double steps = 1;         // to all-reduce's loss, as a multiple of its steps
  double time_to_loss() const { return step_seconds * steps; }
};
Forecast ForecastOf(const ExchangeSpec& exchange, const LinkFacts& link,
                    const ExchangeTuning& tuning);

// The settings with the least time to a loss, of those that spec.exchange.max_loss_gap allows. It
// always allows what costs no more quality than the job's own settings. The result has no shares,
// and is empty if the settings are the spec's.
ExchangeTuning FitToLink(const JobSpec& spec, const LinkFacts& link);

// Settings that would reach a loss clearly sooner than FitToLink's, but for max_loss_gap.
struct Withheld {
  ExchangeTuning tuning;
  double max_loss_gap = 0;  // that allows them, rounded up to hundredths of a nat
  absl::string_view risk;   // why their price may be above the estimate; static, and may be empty
};
std::optional<Withheld> WithheldByLossGap(const JobSpec& spec, const LinkFacts& link);

// Whether the spec's settings stay although others would shorten the steps.
bool WaitingPays(const JobSpec& spec, const LinkFacts& link);
// Whether FitToLink gives `present`, which has no shares, for a link within a margin of this one.
bool StillFits(const JobSpec& spec, const LinkFacts& link, const ExchangeTuning& present);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_STATE_TUNING_LINKS_H_
