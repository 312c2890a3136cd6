// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/links.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "coordinator/state/tuning/price.h"
#include "core/spec/exchange/coded.h"
#include "core/spec/exchange/defaults.h"
#include "core/spec/exchange/fresh.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange/sign_owner.h"
#include "core/spec/exchange/signs.h"

namespace gg {
namespace {

constexpr double kLinkWindowSeconds = 2;  // of the steps that are compared with the link

// Link-bound: workers wait for this part of their time, and an exchange takes at least so long.
constexpr double kBoundWaitShare = 0.15;
constexpr double kBoundSeconds = 0.002;
constexpr double kBoundStepShare = 0.25;
constexpr double kBoundPartnersShare = 0.05;  // for both, of partners that nothing hides

constexpr double kTransferStepShare = 0.8;  // that the bytes of one step may take
// A large model's message is encoded before it leaves and decoded after it, within the same step.
constexpr double kLargeParameters = 5e7, kLargeTransferStepShare = 0.65;
// The receiver admits a message first; then it travels one way.
constexpr double kMessageRoundTrips = 1.5;
// The exchange keeps up if workers wait less.
constexpr double kHiddenWaitShare = 0.1;
constexpr double kRingLinkShare = 0.1;
constexpr double kRingRoundTripSteps = 0.5;
// The values of fragments and of period that are tried.
constexpr int64_t kDivisors[] = {2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64};
constexpr int64_t kMaxTunedPartners = 4;
// A job with defaults keeps within these, and within this part of a ring all-reduce's bytes in fp32.
// One plain copy of the weights is allowed too, which is all that a ring of two workers sends.
constexpr int64_t kMaxPartnersWithDefaults = 2;
constexpr double kMaxRingShare = 0.85;
// Probes read low on busy machines, and the slowest of many reads lowest. So the default partners,
// or their being fresh, are given up only for a gain beyond that error.
constexpr double kFewerPartnersGain = 1.1;
// A job hears of settings beyond its max_loss_gap only if they are so many times as fast.
constexpr double kWithheldGain = 1.1;
// Parts of a step that settings are charged. The first breaks ties in favour of exact values, and
// of fragments, which need less memory than a period. int8 only halves 16-bit weights, for much work.
constexpr double kTieCost = 1e-4, kInt8Of16BitsCost = 0.1;
// Signs take the memory of an anchor and need their owners, so gossip stays where it is as good.
constexpr double kSignsCost = 0.02;
// A script's worker may report one thread, but answers on all its CPUs. The answers take long
// enough to matter only beside a GPU, whose host is taken to have at least so many.
constexpr int kMinScriptCpus = 4;
// Of each message, with its acknowledgement. It counts where a small model has many owners.
constexpr double kPacketBytes = 200;
// All members probe the idle link at once, which lowers single readings by up to this factor. A
// choice that proves too bold is corrected, but nothing shows that a cautious one was needless.
constexpr double kIdleProbeError = 1.5;
// Settings stay while they would be chosen for a link that is so many times as slow.
constexpr double kLinkMargins[] = {1, 0.9, 1.12, 0.8, 1.25, 1.4};

double BytesPerValue(const ExchangeSpec& exchange, const LinkFacts& link) {
  if (AlgorithmOf(exchange.algorithm).sends_signs) {
    const double packets = static_cast<double>(exchange.fragments) * SignOwners(link.workers);
    return (SignBytes(link.parameters) + packets * kPacketBytes) / link.parameters;
  }
  if (exchange.encoding == "bf16" || exchange.encoding == "fp16") return 2;
  if (exchange.encoding == "int8") return 1 + 1.0 / 64;  // an exponent for each block
  if (exchange.encoding == "topk") return 8 * exchange.topk_share;
  constexpr double kScaleBits = 0.2;  // These travel with each coded value.
  if (const int bits = CodedBits(exchange.encoding)) return (bits + kScaleBits) / 8;
  return link.parameter_bytes;
}

// Returns what a worker sends in a step, for each parameter.
double BytesPerStep(const ExchangeSpec& exchange, const ExchangePlan& plan, const LinkFacts& link) {
  if (plan.fresh_workers == 0)
    return BytesPerValue(exchange, link) * plan.models_per_exchange / plan.steps_per_exchange;
  const FreshBytes fresh = FreshBytesOf(exchange.encoding);
  return static_cast<double>(plan.partners) * (fresh.state + fresh.update);
}

// The fields that the user has left to the coordinator.
struct FreeFields {
  bool overlap, encoding, fragments, period, partners;
};

FreeFields FreeFieldsOf(const ExchangeSpec& exchange) {
  const auto free = [&](absl::string_view field) { return !IsFixed(exchange, field); };
  return {free("overlap"), free("encoding") && exchange.encoding == "fp32",
          free("fragments") && exchange.fragments == 1, free("period") && exchange.period <= 1,
          free("overlap") && exchange.partners == 0};
}

double TransferShare(const LinkFacts& link) {
  return link.parameters > kLargeParameters ? kLargeTransferStepShare : kTransferStepShare;
}

// Returns the time between the two hops of sign-mean, and 0 for gossip.
double OwnerSeconds(const ExchangePlan& plan, const LinkFacts& link) {
  if (!plan.algorithm->sends_signs) return 0;
  const double strips = static_cast<double>(plan.fragments) * SignOwners(link.workers);
  return SignOwnerSeconds(link.parameters / strips, link.workers, link.owner_cpus);
}

// The times of an exchange, in seconds per step.
struct Timing {
  ExchangePlan plan;
  double transfer = 0, latency = 0;  // with each partner
  double first_wait = 0, later_waits = 0;
  double fresh_waits = 0;       // for all partners, in place of the two above
  double exposed_transfer = 0;  // the part of all partners' transfers that nothing can hide
};

Timing TimingOf(const ExchangeSpec& exchange, const LinkFacts& link) {
  Timing t = {PlanOf(exchange, link.workers, static_cast<uint64_t>(link.parameters))};
  const auto partners = static_cast<double>(t.plan.partners);
  t.transfer =
      link.parameters * BytesPerStep(exchange, t.plan, link) / partners / link.bytes_per_second;
  t.latency = kMessageRoundTrips * link.round_trip_seconds / t.plan.steps_per_exchange;
  const double whole = t.transfer + t.latency + OwnerSeconds(t.plan, link);
  const double step = link.step_seconds;
  if (t.plan.fresh_workers > 0) {
    // Weights and moments travel during the step. The updates follow it, partner after partner.
    t.exposed_transfer =
        partners * link.parameters * FreshBytesOf(exchange.encoding).update / link.bytes_per_second;
    const double state = partners * t.transfer - t.exposed_transfer;
    t.fresh_waits = partners * t.latency + t.exposed_transfer +
                    std::max(0.0, state - TransferShare(link) * step);
    return t;
  }
  t.exposed_transfer = (partners - 1) * t.transfer;
  t.later_waits = (partners - 1) * whole;
  if (t.plan.overlap == OverlapMode::kNone) {
    t.first_wait = whole;
  } else if (t.plan.sends_during_backward) {
    t.first_wait = std::max(0.0, whole - kBoundStepShare * step);
  } else {
    t.first_wait = std::max({0.0, whole - step, t.transfer - TransferShare(link) * step});
  }
  return t;
}

// Whether the job has said nothing that only gossip could honour.
bool MayBecomeSignMean(const ExchangeSpec& exchange) {
  const FreeFields free = FreeFieldsOf(exchange);
  return FixesOnlyPayload(exchange) && free.encoding && free.fragments && free.period &&
         free.partners && exchange.overlap != "none" && exchange.payload == "weights" &&
         exchange.schedule == ExchangeSpec().schedule && exchange.rotate &&
         exchange.average_every == 0 && exchange.staleness_bound == 0;
}

// `algorithm` is empty if the job's own is sign-mean.
std::vector<ExchangeTuning> SignCandidates(const ExchangeSpec& exchange,
                                           const std::string& algorithm) {
  std::vector<ExchangeTuning> all = {{.algorithm = algorithm}};
  if (!FreeFieldsOf(exchange).fragments) return all;
  for (const int64_t divisor : kDivisors)
    all.push_back({.fragments = divisor, .algorithm = algorithm});
  return all;
}

// Variations of the spec's own settings, which come first. `link` has no defaults.
std::vector<ExchangeTuning> GossipCandidates(const JobSpec& spec, const LinkFacts& link) {
  const FreeFields free = FreeFieldsOf(spec.exchange);
  std::vector<ExchangeTuning> all(1);
  const auto vary = [&](auto field, const auto& values) {
    for (const ExchangeTuning& tuning : std::vector(all)) {
      for (const auto& value : values) all.emplace_back(tuning).*field = value;
    }
  };
  const Timing own = TimingOf(spec.exchange, link);
  const ExchangePlan& plan = own.plan;
  const double enough = (own.transfer / TransferShare(link) + own.latency) / link.step_seconds;
  constexpr int64_t kMaxDivisor = std::ranges::max(kDivisors);
  for (const int64_t divisor : kDivisors) {
    if (free.fragments) all.push_back({.fragments = divisor});
    if (free.period) all.push_back({.period = divisor});
    if (free.fragments && free.period && enough > kMaxDivisor)
      all.push_back({.fragments = kMaxDivisor, .period = divisor});
    if (plan.overlap != OverlapMode::kNone &&
        static_cast<double>(divisor) >= enough * static_cast<double>(plan.fragments))
      break;
  }
  for (int64_t count = 1; free.partners && !plan.streams && count <= kMaxTunedPartners; ++count) {
    if (count != plan.partners) all.push_back({.partners = count});
  }
  if (free.encoding) vary(&ExchangeTuning::encoding, std::array{"bf16", "int8"});
  if (free.overlap && spec.exchange.overlap != "step") {
    vary(&ExchangeTuning::overlap, std::array{"step"});
    // Fragments and periods overlap with whole steps anyway.
    std::erase_if(all, [](const ExchangeTuning& tuning) {
      return tuning.overlap.empty() && tuning.fragments + tuning.period > 0;
    });
  }
  return all;
}

// The defaults first, then one fresh partner, and then the settings that send only weights.
std::vector<ExchangeTuning> CandidatesWithDefaults(const JobSpec& spec, const LinkFacts& link) {
  std::vector<ExchangeTuning> all(1);
  const FreeFields free = FreeFieldsOf(spec.exchange);
  if (link.defaults.partners > 1) all.push_back({.partners = 1});

  LinkFacts plain = link;
  plain.defaults = {};
  const double ring_bytes = 2.0 * sizeof(float) * (link.workers - 1) / link.workers;
  const double max_bytes = std::max<double>(kMaxRingShare * ring_bytes, sizeof(float));
  for (ExchangeTuning& tuning : GossipCandidates(spec, plain)) {
    tuning.payload = spec.exchange.payload;
    const ExchangeSpec tuned = WithSettings(spec.exchange, link, tuning);
    const ExchangePlan plan = PlanOf(tuned, link.workers);
    if (free.partners && plan.partners > kMaxPartnersWithDefaults) continue;
    if (free.encoding && BytesPerStep(tuned, plan, link) > max_bytes) continue;
    all.push_back(std::move(tuning));
  }
  return all;
}

std::vector<ExchangeTuning> Candidates(const JobSpec& spec, const LinkFacts& link) {
  if (AlgorithmOf(spec.exchange.algorithm).sends_signs) return SignCandidates(spec.exchange, "");
  std::vector<ExchangeTuning> all = link.defaults == ExchangeTuning()
                                        ? GossipCandidates(spec, link)
                                        : CandidatesWithDefaults(spec, link);
  // Only fresh partners get both moments. A first moment without its second spoils rare rows.
  if (PlanOf(WithSettings(spec.exchange, link)).fresh_workers > 0) {
    std::erase_if(all, [&](const ExchangeTuning& tuning) {
      const ExchangePlan plan = PlanOf(WithSettings(spec.exchange, link, tuning));
      return plan.payload == Payload::kWeightsAndMomentum && plan.fresh_workers == 0;
    });
  }
  if (link.signs_seconds > 0 && MayBecomeSignMean(spec.exchange)) {
    const std::string name(std::ranges::find(Algorithms(), true, &Algorithm::sends_signs)->name);
    std::ranges::move(SignCandidates(spec.exchange, name), std::back_inserter(all));
  }
  return all;
}

// Says why `tuning` has a price that depends on the script, or returns an empty text.
absl::string_view UnpricedRisk(const JobSpec& spec, const LinkFacts& link,
                               const ExchangeTuning& tuning) {
  const auto is_fresh = [&](const ExchangeTuning& settings) {
    return PlanOf(WithSettings(spec.exchange, link, settings)).fresh_workers > 0;
  };
  if (!spec.runs_script() || is_fresh(tuning)) return "";
  if (link.has_rare_rows && is_fresh({})) return "the model's rarely used rows learn too slowly";
  return tuning.encoding.empty() ? "" : "the rounded weights drown small updates";
}

bool RingIsTooCostly(const JobSpec& spec, const LinkFacts& link) {
  if (spec.data.exchange == "none" || (spec.runs_script() && link.ring_bytes_per_step == 0))
    return false;
  return link.ring_bytes_per_step / link.bytes_per_second > kRingLinkShare * link.step_seconds ||
         link.round_trip_seconds > kRingRoundTripSteps * link.step_seconds;
}

// Probes share the link with the exchange and read low. What the job achieves is a lower bound.
void RaiseToAchieved(const Job& job, LinkFacts& link) {
  const ExchangeSpec present = WithSettings(job.spec.exchange, link, job.tuning);
  const double bytes = TransferSeconds(present, link) * link.bytes_per_second;
  const double whole = link.step_seconds + link.wait_seconds;
  link.keeps_up = link.wait_seconds < kHiddenWaitShare * whole;
  if (link.keeps_up) {
    link.bytes_per_second =
        std::max(link.bytes_per_second, bytes / TransferShare(link) / link.step_seconds);
  } else {
    const double sending = std::max(whole - link.round_trip_seconds, whole / 2);
    link.bytes_per_second = std::max(link.bytes_per_second, bytes / sending);
  }
  // What nothing hides arrives within the wait.
  if (link.wait_seconds > 0) {
    link.bytes_per_second *=
        std::max(1.0, TimingOf(present, link).exposed_transfer / link.wait_seconds);
  }
}

}  // namespace

ExchangeSpec WithSettings(const ExchangeSpec& exchange, const LinkFacts& link,
                          const ExchangeTuning& settings) {
  JobSpec spec;
  spec.exchange = exchange;
  return Tuned(std::move(spec), WithDefaults(settings, link.defaults)).exchange;
}

std::optional<LinkFacts> MeasuredLinks(const Job& job) {
  LinkFacts link;
  link.defaults = DefaultTuningOf(job);
  const size_t size = job.members.size();
  std::vector<double> steps, waits, signs, rates;
  std::vector<int> threads;
  size_t remote = 0, remote_measured = 0;
  for (size_t rank = 0; rank < size; ++rank) {
    const JobMember& member = job.members[rank];
    const MemberPace& pace = member.pace;
    const StepTotals recent = pace.reports.empty() ? StepTotals{1, member.progress.step_seconds}
                                                   : RecentSteps(pace, kLinkWindowSeconds);
    steps.push_back(recent.own_step());
    signs.push_back(member.progress.signs_seconds);
    link.has_rare_rows |= member.progress.has_rare_rows;
    threads.push_back(member.worker.cpu_threads);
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
    rates.push_back(pace.link_bytes_per_second);
    link.round_trip_seconds = std::max(link.round_trip_seconds, pace.link_round_trip_seconds);
  }
  // A member probes the next rank, and only on another host: with several on each, few do.
  const bool enough = 2 * rates.size() > size || 2 * remote_measured > remote;
  if (!enough || link.parameters == 0) return std::nullopt;
  const bool is_idle = std::ranges::any_of(
      job.members, [](const JobMember& member) { return member.pace.reports.empty(); });
  link.bytes_per_second = std::ranges::min(rates);
  if (is_idle)
    link.bytes_per_second = std::min(kIdleProbeError * link.bytes_per_second, UpperMedian(rates));
  link.step_seconds = UpperMedian(steps);
  link.wait_seconds = UpperMedian(waits);
  link.workers = static_cast<int>(size);
  link.owner_cpus =
      std::max(std::ranges::min(threads), job.spec.runs_script() ? kMinScriptCpus : 1);
  // A run of unknown length is at least as long as it has been.
  link.total_steps = static_cast<double>(std::max(job.progress.total_steps, job.progress.step));
  if (remote > 0) {
    // The workers of a host share its link whenever their partners are elsewhere.
    const double on_host = link.workers / static_cast<double>(remote);
    link.bytes_per_second /= on_host * (link.workers - on_host) / (link.workers - 1);
  }
  if (!is_idle) RaiseToAchieved(job, link);
  if (std::ranges::min(signs) > 0) link.signs_seconds = std::ranges::max(signs);
  if (!job.tuning.algorithm.empty()) {
    // The measured steps include it.
    link.signs_seconds = std::min(std::ranges::max(signs), link.step_seconds / 2);
    link.step_seconds -= link.signs_seconds;
  }
  return link;
}

double TransferSeconds(const ExchangeSpec& exchange, const LinkFacts& link) {
  const Timing t = TimingOf(exchange, link);
  return t.transfer * static_cast<double>(t.plan.partners);
}

double ExchangeSeconds(const ExchangeSpec& exchange, const LinkFacts& link) {
  const Timing t = TimingOf(exchange, link);
  return (t.transfer + t.latency) * static_cast<double>(t.plan.partners);
}

bool LinkMatters(const ExchangeSpec& exchange, const LinkFacts& link) {
  const double seconds =
      link.round_trip_seconds / 2 / PlanOf(exchange, link.workers).steps_per_exchange +
      TransferSeconds(exchange, link) + link.ring_bytes_per_step / link.bytes_per_second;
  const Timing t = TimingOf(exchange, link);
  return seconds >= std::max(kBoundSeconds, kBoundStepShare * link.step_seconds) ||
         t.later_waits + t.fresh_waits >=
             std::max(kBoundSeconds, kBoundPartnersShare * link.step_seconds);
}

bool IsLinkBound(const ExchangeSpec& exchange, const LinkFacts& link) {
  const double share =
      PlanOf(exchange, link.workers).partners > 1 ? kBoundPartnersShare : kBoundWaitShare;
  const bool suffers = link.wait_seconds >= share * (link.step_seconds + link.wait_seconds);
  return suffers && LinkMatters(exchange, link);
}

Forecast ForecastOf(const ExchangeSpec& exchange, const LinkFacts& link,
                    const ExchangeTuning& tuning) {
  const ExchangeSpec tuned = WithSettings(exchange, link, tuning);
  double seconds = link.step_seconds;
  if (tuned.encoding != "fp32") seconds *= 1 + kTieCost;
  if (tuned.encoding == "int8") {
    const bool only_halves = link.parameter_bytes == 2 && PlanOf(tuned).fresh_workers == 0;
    seconds *= 1 + (only_halves ? kInt8Of16BitsCost : kTieCost);
  }
  if (tuned.period > 1) seconds *= 1 + kTieCost;
  if (!tuning.algorithm.empty()) {
    // The first anchor may take an exact mean. Gossip's final average would take one too.
    const double mean_seconds =
        exchange.final_average ? 0 : 2 * sizeof(float) * link.parameters / link.bytes_per_second;
    seconds = seconds * (1 + kSignsCost) + link.signs_seconds +
              mean_seconds / std::max(1.0, link.total_steps);
  }
  const Timing t = TimingOf(tuned, link);
  seconds += t.first_wait + t.later_waits + t.fresh_waits;
  return {seconds, StepsToLoss(tuned, link.workers, link.total_steps)};
}

ExchangeTuning FitToLink(const JobSpec& spec, const LinkFacts& link) {
  const ExchangeSpec own = WithSettings(spec.exchange, link);
  if (!LinkMatters(own, link)) return {};
  ExchangeTuning best;
  const Forecast own_forecast = ForecastOf(spec.exchange, link, best);
  double least = own_forecast.time_to_loss();
  const ExchangePlan own_plan = PlanOf(own, link.workers);
  const double max_gap = std::max(spec.exchange.max_loss_gap, LossGap(own_forecast.steps));
  const bool takes_risks = spec.exchange.max_loss_gap > ExchangeSpec().max_loss_gap;
  for (const ExchangeTuning& tuning : Candidates(spec, link)) {
    const Forecast forecast = ForecastOf(spec.exchange, link, tuning);
    if (LossGap(forecast.steps) > max_gap) continue;
    if (!takes_risks && !UnpricedRisk(spec, link, tuning).empty()) continue;
    const ExchangePlan plan = PlanOf(WithSettings(spec.exchange, link, tuning), link.workers);
    double time = forecast.time_to_loss();
    if (plan.partners < own_plan.partners || plan.fresh_workers < own_plan.fresh_workers)
      time *= kFewerPartnersGain;
    if (time >= least) continue;
    best = tuning;
    least = time;
  }
  best.ring_paused = RingIsTooCostly(spec, link);
  return best;
}

std::optional<Withheld> WithheldByLossGap(const JobSpec& spec, const LinkFacts& link) {
  JobSpec unbounded = spec;
  unbounded.exchange.max_loss_gap = HUGE_VAL;
  const ExchangeTuning tuning = FitToLink(unbounded, link);
  const Forecast forecast = ForecastOf(spec.exchange, link, tuning);
  const Forecast allowed = ForecastOf(spec.exchange, link, FitToLink(spec, link));
  if (kWithheldGain * forecast.time_to_loss() > allowed.time_to_loss()) return std::nullopt;
  constexpr double kHundredth = 0.01;
  const absl::string_view risk = UnpricedRisk(spec, link, tuning);
  const double gap = std::ceil(LossGap(forecast.steps) / kHundredth) * kHundredth;
  const double least_gap = risk.empty() ? 0 : ExchangeSpec().max_loss_gap + kHundredth;
  return Withheld{tuning, std::max(gap, least_gap), risk};
}

bool WaitingPays(const JobSpec& spec, const LinkFacts& link) {
  const FreeFields free = FreeFieldsOf(spec.exchange);
  return (free.fragments || free.period) && FitToLink(spec, link) == ExchangeTuning();
}

bool StillFits(const JobSpec& spec, const LinkFacts& link, const ExchangeTuning& present) {
  return std::ranges::any_of(kLinkMargins, [&](double slower) {
    LinkFacts other = link;
    other.bytes_per_second /= slower;
    other.round_trip_seconds *= slower;
    return FitToLink(spec, other) == present;
  });
}

}  // namespace gg
