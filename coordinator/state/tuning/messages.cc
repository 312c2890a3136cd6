// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/messages.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "coordinator/state/tuning/price.h"
#include "core/spec/exchange/coded.h"
#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

// Joins `parts`, and only counts those between the first and the last few.
std::string JoinEnds(std::vector<std::string> parts, ptrdiff_t kept, absl::string_view separator) {
  if (const ptrdiff_t skipped = std::ssize(parts) - 2 * kept; skipped > 1) {
    parts[kept] = absl::StrCat(skipped, " more");
    parts.erase(parts.begin() + kept + 1, parts.end() - kept);
  }
  return absl::StrJoin(parts, separator);
}

// "1 for w2, w6 at 25 %; 4 for w1 at 100 %"
std::string PartsText(const Job& job, const ShareChange& change) {
  std::map<int64_t, std::vector<size_t>> ranks_by_samples;
  for (size_t rank = 0; rank < change.samples.size(); ++rank)
    ranks_by_samples[change.samples[rank]].push_back(rank);
  const double fastest = std::ranges::max(change.speeds);
  std::vector<std::string> parts;
  for (const auto& [samples, ranks] : ranks_by_samples) {
    std::vector<std::string> ids;
    std::vector<double> speeds;
    for (const size_t rank : ranks) {
      ids.push_back(job.members[rank].worker.worker_id);
      speeds.push_back(change.speeds[rank]);
    }
    parts.push_back(absl::StrFormat("%d for %s at %.0f %%", samples, JoinEnds(ids, 2, ", "),
                                    100 * UpperMedian(speeds) / fastest));
  }
  return JoinEnds(parts, 4, "; ");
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
std::string SettingsText(const JobSpec& spec, const LinkFacts& link, const ExchangeTuning& chosen) {
  const ExchangeSpec before = WithSettings(spec.exchange, link);
  const ExchangeSpec after = WithSettings(spec.exchange, link, chosen);
  std::vector<std::string> parts;
  if (!chosen.algorithm.empty()) {
    parts.push_back("algorithm " + chosen.algorithm);
  } else {
    const int64_t partners = PlanOf(after, link.workers).partners;
    if (partners != PlanOf(before, link.workers).partners)
      parts.push_back(absl::StrCat("partners ", partners));
    if (after.payload != before.payload) parts.push_back("payload " + after.payload);
    if (after.overlap != before.overlap) parts.push_back("overlap " + after.overlap);
    if (after.encoding != before.encoding) parts.push_back("encoding " + after.encoding);
  }
  if (chosen.fragments > 0) parts.push_back(absl::StrCat("fragments ", chosen.fragments));
  if (chosen.period > 0) parts.push_back(absl::StrCat("period ", chosen.period));
  if (chosen.ring_paused) parts.emplace_back("the sample ring paused");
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

std::string SharesMessage(const Job& job, const ShareChange& change) {
  if (change.shares.empty())
    return "the workers take equal shares again, since unequal ones gain nothing";
  return absl::StrFormat(
      "the workers share each step by speed, for about %.0f %% more samples per second. Their %s, "
      "and their speeds against the fastest: %s%s",
      100 * change.gain,
      job.members.front().progress.sharing.draws_own_batches ? "batches" : "samples",
      PartsText(job, change),
      job.watch.has_shared ? ""
                           : ". A run with shares is not bit-reproducible; "
                             "spec.exchange.adaptive_deadline: false keeps them equal");
}

std::string TunedMessage(const JobSpec& spec, const LinkFacts& link, const ExchangeTuning& chosen) {
  const ExchangeSpec before = WithSettings(spec.exchange, link);
  const ExchangeSpec after = WithSettings(spec.exchange, link, chosen);
  std::string text = LinkText(before, link);
  if (chosen == ExchangeTuning()) return absl::StrCat(text, ". The job's own settings apply again");
  const Forecast own = ForecastOf(spec.exchange, link, {});
  const Forecast tuned = ForecastOf(spec.exchange, link, chosen);
  absl::StrAppendFormat(&text,
                        ". With %s a whole step takes about %.1f ms instead of %.1f. The estimated "
                        "price is %.0f %% more steps than all-reduce for the same loss, against "
                        "%.0f %% untuned, or %.3f nats without those steps",
                        SettingsText(spec, link, chosen), tuned.step_seconds * 1e3,
                        own.step_seconds * 1e3, 100 * (tuned.steps - 1), 100 * (own.steps - 1),
                        LossGap(tuned.steps));
  if (PlanOf(before).fresh_workers > 0 && after.overlap == "step" && chosen.algorithm.empty()) {
    absl::StrAppend(&text,
                    "; the weights are mixed a step late, because on this link each step would "
                    "wait too long for its partners' updates");
  }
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
