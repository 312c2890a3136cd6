// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/messages.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "coordinator/state/tuning/price.h"
#include "core/spec/exchange/coded.h"
#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

// The smallest shares, by worker.
std::string SharesText(const Job& job, const std::vector<int64_t>& shares) {
  constexpr size_t kMaxNamed = 4;
  std::vector<size_t> ranks;
  for (size_t rank = 0; rank < shares.size(); ++rank) {
    if (shares[rank] < ExchangeTuning::kFullShare) ranks.push_back(rank);
  }
  if (ranks.empty()) return "equal shares of the samples";
  std::ranges::stable_sort(ranks, {}, [&](size_t rank) { return shares[rank]; });
  std::vector<std::string> parts;
  for (size_t i = 0; i < std::min(ranks.size(), kMaxNamed); ++i) {
    const double share = static_cast<double>(shares[ranks[i]]) / ExchangeTuning::kFullShare;
    parts.push_back(
        absl::StrFormat("%s %.0f %%", job.members[ranks[i]].worker.worker_id, 100 * share));
  }
  if (ranks.size() > kMaxNamed) parts.emplace_back("...");
  return absl::StrCat("samples by speed (", absl::StrJoin(parts, ", "), " of the fastest)");
}

std::string LinkText(const ExchangeSpec& exchange, const LinkFacts& link) {
  return absl::StrFormat(
      "the slowest link carries about %.0f Mbit/s with a round trip of %.1f ms, so the job's "
      "exchange "
      "needs %.1f ms for a step that computes in %.1f ms",
      link.bytes_per_second * 8e-6, link.round_trip_seconds * 1e3,
      TransferSeconds(exchange, link) * 1e3, link.step_seconds * 1e3);
}

// How `chosen` departs from the job's own settings.
std::string SettingsText(const JobSpec& spec, const LinkFacts& link, const ViewTuning& chosen) {
  const ExchangeTuning& settings = chosen.exchange;
  const ExchangeSpec before = WithSettings(spec.exchange, link);
  const ExchangeSpec after = WithSettings(spec.exchange, link, settings, chosen.hides_latency);
  std::vector<std::string> parts;
  if (!settings.algorithm.empty()) {
    parts.push_back("algorithm " + settings.algorithm);
  } else {
    const int64_t partners = PlanOf(after, link.workers).partners;
    if (partners != PlanOf(before, link.workers).partners)
      parts.push_back(absl::StrCat("partners ", partners));
    if (after.payload != before.payload) parts.push_back("payload " + after.payload);
    if (after.overlap != before.overlap) parts.push_back("overlap " + after.overlap);
    if (after.encoding != before.encoding) parts.push_back("encoding " + after.encoding);
  }
  if (settings.fragments > 0) parts.push_back(absl::StrCat("fragments ", settings.fragments));
  if (settings.period > 0) parts.push_back(absl::StrCat("period ", settings.period));
  if (settings.ring_paused) parts.emplace_back("the sample ring paused");
  if (chosen.hides_latency) parts.emplace_back("no waiting for partners");
  return absl::StrJoin(parts, ", ");
}

// The mildest encoding with which the link no longer matters; "" = none.
std::string SufficientEncoding(ExchangeSpec exchange, const LinkFacts& link) {
  for (const char* const encoding : {"bf16", "int8", "coded4", "coded2"}) {
    if (CodedBits(encoding) > 0 && !AlgorithmOf(exchange.algorithm).may_code) break;
    exchange.encoding = encoding;
    if (!LinkMatters(exchange, link)) return encoding;
  }
  return "";
}

std::string Remedy(const Job& job, const LinkFacts& link, const std::string& obstacle) {
  const ExchangeSpec& exchange = job.spec.exchange;
  const std::string encoding = SufficientEncoding(exchange, link);
  if (AlgorithmOf(exchange.algorithm).peers == Algorithm::Peers::kNone)
    return "set spec.data.exchange: none";
  if (AlgorithmOf(exchange.algorithm).UseOf("tune") == nullptr) {
    if (!encoding.empty()) return absl::StrCat("set spec.exchange.encoding: ", encoding);
    if (exchange.outer_optimizer != "none") return "raise spec.exchange.period";
    return absl::StrCat("set spec.exchange.algorithm: gossip-grad with tune: auto",
                        exchange.tune == "auto" ? ", which tunes no other algorithm" : "");
  }
  if (obstacle.empty()) return "set spec.exchange.tune: auto";
  if (AlgorithmOf(exchange.algorithm).sends_signs) return "raise spec.exchange.fragments";
  std::string remedy = "raise spec.exchange.period";
  if (!encoding.empty() || (exchange.encoding != "int8" && exchange.encoding != "topk")) {
    remedy = absl::StrCat("set spec.exchange.encoding: ", encoding.empty() ? "int8" : encoding);
  } else if (exchange.payload == "gradients") {
    remedy = "set spec.exchange.payload: weights";
  }
  return absl::StrCat("spec.exchange.tune: auto cannot act ", obstacle, "; change that, or ",
                      remedy);
}

}  // namespace

std::string NoWaitMessage(const Job& job, Rank straggler, const std::vector<int64_t>& shares) {
  return absl::StrCat(
      Describe(job, straggler),
      HasFreshPartners(job) ? " is slow, so the others no longer wait for it, and all take "
                            : " is slow, so workers no longer wait for each other and take ",
      SharesText(job, shares),
      job.spec.runs_script() ? ". Step numbers are skipped or repeated from here on, so test "
                               "job.every(n) instead of job.step % n"
                             : "",
      ". The run is no longer bit-reproducible; spec.exchange.adaptive_deadline: false keeps lock "
      "step");
}

std::string RebalancedMessage(const Job& job, const Rebalancing& rebalancing) {
  return absl::StrFormat("the workers have drifted %.1f s apart, and now take %s",
                         rebalancing.drift_seconds, SharesText(job, rebalancing.shares));
}

std::string TunedMessage(const JobSpec& spec, const LinkFacts& link, const ViewTuning& chosen) {
  const ExchangeTuning& settings = chosen.exchange;
  const ExchangeSpec before = WithSettings(spec.exchange, link);
  const ExchangeSpec after = WithSettings(spec.exchange, link, settings, chosen.hides_latency);
  std::string text = LinkText(before, link);
  if (chosen == ViewTuning()) return absl::StrCat(text, ". The job's own settings apply again");
  const Forecast own = ForecastOf(spec.exchange, link, {});
  const Forecast tuned = ForecastOf(spec.exchange, link, chosen);
  absl::StrAppendFormat(&text,
                        ". With %s a whole step takes about %.1f ms instead of %.1f. The estimated "
                        "price is %.0f %% more steps than all-reduce for the same loss, against "
                        "%.0f %% untuned, or %.3f nats without those steps",
                        SettingsText(spec, link, chosen), tuned.step_seconds * 1e3,
                        own.step_seconds * 1e3, 100 * (tuned.steps - 1), 100 * (own.steps - 1),
                        LossGap(tuned.steps));
  if (PlanOf(before).fresh_workers > 0 && after.overlap == "step" && settings.algorithm.empty()) {
    absl::StrAppend(&text,
                    "; the weights are mixed a step late, because on this link each step would "
                    "wait too long for its partners' updates");
  }
  if (chosen.hides_latency) absl::StrAppend(&text, "; the run is no longer bit-reproducible");
  return text;
}

std::string LinkBoundMessage(const Job& job, const LinkFacts& link, const std::string& obstacle) {
  const double whole = link.step_seconds + link.wait_seconds;
  return absl::StrFormat(
      "workers wait for %.0f %% of their time: %s. To train up to %.1f times as fast: %s",
      100 * link.wait_seconds / whole,
      LinkText(WithSettings(Tuned(job.spec, {}).exchange, link), link), whole / link.step_seconds,
      Remedy(job, link, obstacle));
}

std::string WithheldMessage(const Job& job, const LinkFacts& link, const Withheld& withheld) {
  const Forecast faster = ForecastOf(job.spec.exchange, link, withheld.tuning);
  return absl::StrFormat(
      "%s. With %s a whole step would take about %.1f ms instead of %.1f, but the run would end "
      "about %.3f nats above all-reduce's loss%s. To allow that, raise spec.exchange.max_loss_gap "
      "from %g to %.2f",
      LinkText(WithSettings(job.spec.exchange, link), link),
      SettingsText(job.spec, link, withheld.tuning), faster.step_seconds * 1e3,
      ForecastOf(job.spec.exchange, link, job.tuning).step_seconds * 1e3, LossGap(faster.steps),
      withheld.risk.empty() ? "" : absl::StrCat(", or more if ", withheld.risk),
      job.spec.exchange.max_loss_gap, withheld.max_loss_gap);
}

}  // namespace gg
