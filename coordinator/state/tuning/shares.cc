// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/shares.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <numeric>
#include <utility>

#include "coordinator/state/tuning/price.h"
#include "core/spec/exchange/defaults.h"
#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

constexpr double kSpeedSeconds = 5;
// New shares look back over so many of a member's longest freeze, to see more than one.
constexpr double kFreezesPerWindow = 5;
constexpr double kMinMeasuredSeconds = 2;  // of own time, for speeds to be more than noise
constexpr double kEqualSpeeds = 0.85;      // the slowest, of the fastest
constexpr double kPaceSeconds = 1;         // for the time that is left, and the bottleneck

// The drift that is tolerated: a part of the job's duration, within bounds.
constexpr double kDriftOfDuration = 0.02;
constexpr double kMinDriftSeconds = 1.5;
constexpr double kMaxDriftSeconds = 10;
// Recent speeds explain the drift if they miss the shares by so much. A smaller error is measured
// better over the whole view.
constexpr double kChangedSpeeds = 0.2;

// Shares are taken for the first gain and given up below the second, so that a job does not flap.
constexpr double kMinGain = 0.1;
constexpr double kNegligibleGain = 0.05;
// A bottleneck must last for all three, so a small difference needs longer evidence.
constexpr double kBottleneckSeconds = 3;
constexpr double kBottleneckSteps = 20;
constexpr double kBottleneckLostSeconds = 1;

double MeanOf(const std::vector<double>& values) {
  return std::accumulate(values.begin(), values.end(), 0.0) / static_cast<double>(values.size());
}

double SpreadOf(const std::vector<double>& values) {
  return std::ranges::max(values) - std::ranges::min(values);
}

double ShareOf(const std::vector<int64_t>& shares, size_t rank) {
  return shares.empty() ? 1 : static_cast<double>(shares[rank]);
}

// The member that needs longest for its share, by the last `seconds`. No shares: lock step.
Rank Slowest(const Job& job, const std::vector<int64_t>& shares, double seconds) {
  std::vector<double> times(job.members.size());
  for (size_t rank = 0; rank < times.size(); ++rank) {
    const StepTotals recent = RecentSteps(job.members[rank].pace, seconds);
    times[rank] = ShareOf(shares, rank) * recent.uncontended_seconds / recent.steps;
  }
  return static_cast<Rank>(std::ranges::max_element(times) - times.begin());
}

// The least that shares by speed gain over `shares`, with which all wait for `slow`. Its waits for
// a core do not count, since a scheduler can favour some of equal workers for long. What even this
// member waits for others is the cost of the exchange, which all would still pay.
double GainOver(const Job& job, const std::vector<int64_t>& shares, Rank slow, double seconds) {
  const StepTotals recent = RecentSteps(job.members[slow].pace, seconds);
  const double wait = recent.wait_seconds / recent.steps;
  double all_speeds = 0, all_shares = 0;
  for (size_t rank = 0; rank < job.members.size(); ++rank) {
    all_speeds += 1 / (RecentSteps(job.members[rank].pace, seconds).own_step() + wait);
    all_shares += ShareOf(shares, rank);
  }
  const double step = recent.uncontended_seconds / recent.steps + wait;
  return all_speeds * step * ShareOf(shares, slow) / all_shares - 1;
}

ExchangeSpec PresentExchange(const Job& job) {
  return Tuned(job.spec, WithDefaults(job.tuning.exchange, DefaultTuningOf(job))).exchange;
}

std::vector<int64_t> SharesIn(const Job& job, std::vector<double> speeds) {
  if (!HasFreshPartners(job)) return SharesOf(speeds);
  const double median = UpperMedian(speeds);
  for (double& speed : speeds) speed = speed >= kEqualSpeeds * median ? median : speed;
  return SharesOf(speeds);
}

}  // namespace

bool HasFreshPartners(const Job& job) {
  return PlanOf(PresentExchange(job)).fresh_workers > 0;
}

std::vector<int64_t> SharesOf(const std::vector<double>& speeds) {
  const double fastest = std::ranges::max(speeds);
  std::vector<int64_t> shares;
  shares.reserve(speeds.size());
  for (const double speed : speeds) {
    shares.push_back(
        std::max<int64_t>(1, std::llround(speed / fastest * ExchangeTuning::kFullShare)));
  }
  return shares;
}

ViewTuning CarriedTuning(const Job& job, const std::vector<const WorkerInfo*>& members) {
  ViewTuning tuning = job.tuning;
  if (!tuning.exchange.no_wait() || members.empty()) return tuning;
  if (members.size() == 1) {
    tuning.exchange.shares.clear();
    tuning.hides_latency = false;
    return tuning;
  }
  const std::vector<int64_t>& before = job.tuning.exchange.shares;
  std::vector<double> shares, known;
  for (const WorkerInfo* const member : members) {
    const Rank rank = RankOf(job, member->worker_id);
    const bool stays = rank >= 0 && static_cast<size_t>(rank) < before.size();
    shares.push_back(stays ? static_cast<double>(before[rank]) : 0);
    if (stays) known.push_back(shares.back());
  }
  std::ranges::replace(shares, 0.0, std::max(1.0, UpperMedian(known)));
  tuning.exchange.shares = SharesOf(shares);
  return tuning;
}

std::vector<int64_t> MeasuredShares(const Job& job, bool has_straggler) {
  const bool known =
      has_straggler || std::ranges::all_of(job.members, [](const JobMember& member) {
        return RecentSteps(member.pace, kSpeedSeconds).own_seconds >= kMinMeasuredSeconds;
      });
  std::vector<double> speeds;
  for (const JobMember& member : job.members)
    speeds.push_back(known ? RecentSpeed(member.pace, kSpeedSeconds) : 1);
  return SharesIn(job, std::move(speeds));
}

bool HaveEqualSpeeds(const Job& job) {
  std::vector<double> steps;
  for (const JobMember& member : job.members)
    steps.push_back(RecentSteps(member.pace, kSpeedSeconds).own_step());
  return std::ranges::min(steps) >= kEqualSpeeds * std::ranges::max(steps) &&
         GainOver(job, {}, Slowest(job, {}, kSpeedSeconds), kSpeedSeconds) < kNegligibleGain;
}

void WatchBottleneck(const Job& job, absl::Time now, TuningWatch* watch) {
  const std::vector<int64_t>& shares = job.tuning.exchange.shares;
  const auto holds_up = [&](Rank rank) {
    return rank >= 0 && std::cmp_less(rank, job.members.size()) &&
           GainOver(job, shares, rank, kPaceSeconds) >= kMinGain;
  };
  if (holds_up(watch->bottleneck)) return;
  const Rank slowest = Slowest(job, shares, kPaceSeconds);
  watch->bottleneck = holds_up(slowest) ? slowest : -1;
  watch->bottleneck_since = watch->bottleneck >= 0 ? now : absl::InfiniteFuture();
}

std::optional<double> LastingGain(const Job& job, absl::Time now) {
  const Rank slow = job.watch.bottleneck;
  if (slow < 0) return std::nullopt;
  const MemberPace& pace = job.members[slow].pace;
  const double seconds = absl::ToDoubleSeconds(now - job.watch.bottleneck_since);
  const double gain = GainOver(job, job.tuning.exchange.shares, slow, seconds);
  const bool lasts =
      seconds >= std::max(kBottleneckSeconds, kBottleneckSteps * pace.typical_step) &&
      std::min(seconds, SecondsLeft(job)) * gain / (1 + gain) >= kBottleneckLostSeconds;
  // Out of lock step a worker has one partner unless they are fresh, which may cost more steps than
  // the shares gain.
  ExchangeSpec exchange = PresentExchange(job);
  const auto total_steps = static_cast<double>(job.progress.total_steps);
  const double steps = StepsToLoss(exchange, job.view_size, total_steps);
  if (!HasFreshPartners(job)) exchange.partners = 1;
  const double price = StepsToLoss(exchange, job.view_size, total_steps) / steps;
  return lasts && (1 + gain) / price >= 1 + kMinGain ? std::optional(gain) : std::nullopt;
}

double SecondsLeft(const Job& job) {
  if (job.spec.script.ddp) return HUGE_VAL;  // only the program knows
  const std::vector<int64_t>& shares = job.tuning.exchange.shares;
  const double mean_share = shares.empty() ? 0 : MeanOf({shares.begin(), shares.end()});
  double longest = 0;
  for (size_t rank = 0; rank < job.members.size(); ++rank) {
    const JobMember& member = job.members[rank];
    double steps =
        static_cast<double>(job.progress.total_steps) - static_cast<double>(member.progress.step);
    if (!shares.empty()) steps *= static_cast<double>(shares[rank]) / mean_share;
    longest = std::max(longest, steps * RecentSteps(member.pace, kPaceSeconds).whole_step());
  }
  return longest;
}

std::optional<Rebalancing> Rebalance(const Job& job) {
  // Positions gained in this view, and positions per second: in this view, and lately.
  std::vector<double> gained, rates, recent_rates;
  std::vector<double> speeds, recent_speeds;
  double longest_report = 0;
  for (size_t rank = 0; rank < job.members.size(); ++rank) {
    const JobMember& member = job.members[rank];
    const MemberPace& pace = member.pace;
    const double seconds = absl::ToDoubleSeconds(pace.measured_at - pace.entered->time);
    if (!(seconds > 0) || member.progress.step <= pace.entered->step) return std::nullopt;
    const auto share = static_cast<double>(job.tuning.exchange.shares[rank]);
    const double longest = LongestReport(pace);
    longest_report = std::max(longest_report, longest);
    gained.push_back(static_cast<double>(member.progress.step - pace.entered->step));
    rates.push_back(gained.back() / seconds);
    speeds.push_back(rates.back() * share);
    recent_speeds.push_back(
        RecentSpeed(pace, std::max(kSpeedSeconds, kFreezesPerWindow * longest)));
    recent_rates.push_back(recent_speeds.back() / share);
  }
  const double rate = MeanOf(rates);
  const double drift = SpreadOf(gained) / rate;
  const double duration = static_cast<double>(job.progress.total_steps) / rate;
  // With the right share, a member still swings by the length of its freezes or steps.
  if (drift <= std::clamp(kDriftOfDuration * duration, kMinDriftSeconds, kMaxDriftSeconds) +
                   longest_report) {
    return std::nullopt;
  }
  const bool changed = SpreadOf(recent_rates) >= kChangedSpeeds * UpperMedian(recent_rates);
  return Rebalancing{drift, SharesIn(job, changed ? recent_speeds : speeds)};
}

}  // namespace gg
