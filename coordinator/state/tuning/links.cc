// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/links.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

constexpr double kLinkWindowSeconds = 2;  // of the steps that are compared with the link

// Link-bound: workers wait for this part of their time, and an exchange takes at least so long.
constexpr double kBoundWaitShare = 0.15;
constexpr double kBoundSeconds = 0.002;
constexpr double kBoundStepShare = 0.25;

constexpr double kTransferStepShare = 0.8;  // that the bytes of one step may take
// A large model's message is encoded before it leaves and decoded after it, within the same step.
constexpr double kLargeParameters = 5e7, kLargeTransferStepShare = 0.65;
// In lock step the receiver admits a message first; then it travels one way.
constexpr double kLockStepRoundTrips = 1.5;
// TCP's window, not the link, limits a message that takes no more round trips.
constexpr double kWindowRoundTrips = 1;
// The exchange keeps up if workers in lock step wait less, or the link carries so much of it.
constexpr double kHiddenWaitShare = 0.1;
constexpr double kCarriedShare = 0.7;
constexpr double kRingLinkShare = 0.1;
constexpr double kRingRoundTripSteps = 0.5;
// The values of fragments and of period that are tried.
constexpr int64_t kDivisors[] = {2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64};
// Settings stay while they would be chosen for a link that is so many times as slow.
constexpr double kLinkMargins[] = {0.8, 0.9, 1, 1.12, 1.25, 1.4};

double BytesPerValue(const ExchangeSpec& exchange, const LinkFacts& link) {
  if (exchange.encoding == "bf16" || exchange.encoding == "fp16") return 2;
  if (exchange.encoding == "int8") return 1 + 1.0 / 64;  // an exponent for each block
  if (exchange.encoding == "topk") return 8 * exchange.topk_share;
  return link.parameter_bytes;
}

ExchangeSpec WithSettings(ExchangeSpec exchange, const ExchangeTuning& settings) {
  if (!settings.encoding.empty()) exchange.encoding = settings.encoding;
  if (settings.fragments > 0) exchange.fragments = settings.fragments;
  if (settings.period > 0) exchange.period = settings.period;
  return exchange;
}

// The fields that the user has left to the coordinator.
struct FreeFields {
  bool overlap, encoding, fragments, period;
};

FreeFields FreeFieldsOf(const ExchangeSpec& exchange) {
  const auto free = [&](absl::string_view field) {
    return std::ranges::count(exchange.tune_except, field) == 0;
  };
  return {free("overlap"), free("encoding") && exchange.encoding == "fp32",
          free("fragments") && exchange.fragments == 1, free("period") && exchange.period <= 1};
}

// Mildest first; never empty.
std::vector<ExchangeTuning> Ladder(const ExchangeSpec& exchange, const LinkFacts& link) {
  const FreeFields free = FreeFieldsOf(exchange);
  ExchangeTuning rung;
  if (free.overlap && exchange.overlap != "step") rung.overlap = "step";
  std::vector<ExchangeTuning> ladder = {rung};
  // int8 only halves 16-bit weights. A few fragments save as much, without rounding or its cost.
  if (link.parameter_bytes == 2 && free.encoding && free.fragments) {
    for (const int64_t fragments : {2, 3, 4}) ladder.emplace_back(rung).fragments = fragments;
  }
  if (free.encoding) {
    for (const char* const encoding : {"bf16", "int8"}) {
      rung.encoding = encoding;
      ladder.push_back(rung);
    }
  }
  if (!free.fragments && !free.period) return ladder;
  for (const int64_t divisor : kDivisors) {
    (free.fragments ? rung.fragments : rung.period) = divisor;
    ladder.push_back(rung);
  }
  return ladder;
}

double TransferShare(const LinkFacts& link) {
  return link.parameters > kLargeParameters ? kLargeTransferStepShare : kTransferStepShare;
}

bool BytesFit(const ExchangeSpec& exchange, const LinkFacts& link) {
  return TransferSeconds(exchange, link) <= TransferShare(link) * link.step_seconds;
}

bool LatencyFits(const ExchangeSpec& exchange, const LinkFacts& link) {
  const double spare = link.step_seconds - TransferSeconds(exchange, link);
  return kLockStepRoundTrips * link.round_trip_seconds <=
         PlanOf(exchange, link.workers).steps_per_exchange * spare;
}

bool RingIsTooCostly(const JobSpec& spec, const LinkFacts& link) {
  if (spec.data.exchange == "none" || (spec.runs_script() && link.ring_bytes_per_step == 0))
    return false;
  return link.ring_bytes_per_step / link.bytes_per_second > kRingLinkShare * link.step_seconds ||
         link.round_trip_seconds > kRingRoundTripSteps * link.step_seconds;
}

// Probes share the link with the exchange and read low. What the job achieves is a lower bound.
void RaiseToAchieved(const Job& job, LinkFacts& link) {
  const ExchangeSpec present = WithSettings(job.spec.exchange, job.tuning.exchange);
  const double bytes = TransferSeconds(present, link) * link.bytes_per_second;
  const double whole = link.step_seconds + link.wait_seconds;
  link.no_wait = job.tuning.exchange.no_wait();
  link.keeps_up = link.no_wait ? link.bytes_per_second * whole >= kCarriedShare * bytes
                               : link.wait_seconds < kHiddenWaitShare * whole;
  if (link.keeps_up) {
    link.bytes_per_second =
        std::max(link.bytes_per_second, bytes / TransferShare(link) / link.step_seconds);
  } else if (!link.no_wait) {
    const double sending = std::max(whole - link.round_trip_seconds, whole / 2);
    link.bytes_per_second = std::max(link.bytes_per_second, bytes / sending);
  }
}

}  // namespace

std::optional<LinkFacts> MeasuredLinks(const Job& job) {
  LinkFacts link;
  const size_t size = job.members.size();
  std::vector<double> steps, waits;
  size_t measured = 0, remote = 0, remote_measured = 0;
  for (size_t rank = 0; rank < size; ++rank) {
    const JobMember& member = job.members[rank];
    const MemberPace& pace = member.pace;
    const StepTotals recent = pace.reports.empty() ? StepTotals{1, member.progress.step_seconds}
                                                   : RecentSteps(pace, kLinkWindowSeconds);
    steps.push_back(recent.own_step());
    waits.push_back(recent.wait_seconds / recent.steps);
    link.ring_bytes_per_step = std::max(link.ring_bytes_per_step, pace.ring_bytes_per_step);
    if (member.prepared.has_value()) {
      link.parameters = static_cast<double>(member.prepared->parameter_count);
      link.parameter_bytes = member.prepared->sends_16_bits ? 2 : 4;
    }
    const bool is_remote = member.worker.host != job.members[(rank + 1) % size].worker.host;
    remote += is_remote ? 1 : 0;
    if (pace.link_bytes_per_second == 0 || pace.link_round_trip_seconds == 0) continue;
    remote_measured += is_remote ? 1 : 0;
    if (++measured == 1 || pace.link_bytes_per_second < link.bytes_per_second)
      link.bytes_per_second = pace.link_bytes_per_second;
    link.round_trip_seconds = std::max(link.round_trip_seconds, pace.link_round_trip_seconds);
  }
  // A member probes the next rank, and only on another host: with several on each, few do.
  const bool enough = 2 * measured > size || 2 * remote_measured > remote;
  if (!enough || link.parameters == 0) return std::nullopt;
  link.step_seconds = UpperMedian(steps);
  link.wait_seconds = UpperMedian(waits);
  link.workers = static_cast<int>(size);
  if (!job.members.front().pace.reports.empty()) RaiseToAchieved(job, link);
  return link;
}

double TransferSeconds(const ExchangeSpec& exchange, const LinkFacts& link) {
  const ExchangePlan plan = PlanOf(exchange, link.workers, static_cast<uint64_t>(link.parameters));
  return link.parameters * BytesPerValue(exchange, link) * plan.models_per_exchange /
         plan.steps_per_exchange / link.bytes_per_second;
}

bool LinkMatters(const ExchangeSpec& exchange, const LinkFacts& link) {
  const double seconds =
      link.round_trip_seconds / 2 / PlanOf(exchange, link.workers).steps_per_exchange +
      TransferSeconds(exchange, link) + link.ring_bytes_per_step / link.bytes_per_second;
  return seconds >= std::max(kBoundSeconds, kBoundStepShare * link.step_seconds);
}

bool IsLinkBound(const ExchangeSpec& exchange, const LinkFacts& link) {
  const bool suffers =
      link.no_wait ? !link.keeps_up
                   : link.wait_seconds >= kBoundWaitShare * (link.step_seconds + link.wait_seconds);
  return suffers && LinkMatters(exchange, link);
}

ViewTuning FitToLink(const JobSpec& spec, const LinkFacts& link) {
  const ExchangeSpec& exchange = spec.exchange;
  if (!LinkMatters(exchange, link)) return {};
  ViewTuning tuning;
  ExchangeTuning& settings = tuning.exchange;
  const FreeFields free = FreeFieldsOf(exchange);
  const bool may_hide_latency = free.overlap && MayStopWaiting(spec);
  for (const ExchangeTuning& rung : Ladder(exchange, link)) {
    settings = rung;
    const ExchangeSpec tuned = WithSettings(exchange, settings);
    const bool compressed = !free.encoding || tuned.encoding == "int8";
    const double message =
        TransferSeconds(tuned, link) * PlanOf(tuned, link.workers).steps_per_exchange;
    if (BytesFit(tuned, link) || (may_hide_latency && compressed &&
                                  message <= kWindowRoundTrips * link.round_trip_seconds)) {
      break;
    }
  }
  settings.ring_paused = RingIsTooCostly(spec, link);
  if (LatencyFits(WithSettings(exchange, settings), link)) return tuning;
  if (may_hide_latency) {
    tuning.hides_latency = true;
  } else if (free.period) {
    // A period saves the bytes too, so the whole model can travel at once.
    ExchangeTuning periodic = settings;
    periodic.fragments = 0;
    for (const int64_t period : kDivisors) {
      periodic.period = period;
      const ExchangeSpec tuned = WithSettings(exchange, periodic);
      if (BytesFit(tuned, link) && LatencyFits(tuned, link)) return {periodic, false};
    }
    for (const int64_t period : kDivisors) {
      settings.period = period;
      if (LatencyFits(WithSettings(exchange, settings), link)) break;
    }
  }
  return tuning;
}

bool StillFits(const JobSpec& spec, const LinkFacts& link, const ViewTuning& present) {
  return std::ranges::any_of(kLinkMargins, [&](double slower) {
    LinkFacts other = link;
    other.bytes_per_second /= slower;
    other.round_trip_seconds *= slower;
    return FitToLink(spec, other) == present;
  });
}

}  // namespace gg
