// SPDX-License-Identifier: Apache-2.0
#include "core/shares.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <queue>
#include <set>
#include <utility>

namespace gg {
namespace {

using Counts = std::vector<int64_t>;  // By rank.
using Speeds = std::vector<double>;

// Whole batches use a device best, so a step may take this much longer for their sake.
constexpr double kWholeBatchTolerance = 1.03;
// The part of a step that does not shrink with its batches, which favours larger steps.
constexpr double kFixedPartOfStep = 0.05;

int64_t SumOf(const Counts& counts) {
  return std::reduce(counts.begin(), counts.end());
}

double TimeOf(const Counts& samples, const Speeds& speeds) {
  double longest = 0;
  for (size_t rank = 0; rank < samples.size(); ++rank)
    longest = std::max(longest, static_cast<double>(samples[rank]) / speeds[rank]);
  return longest;
}

// The largest multiple of `unit` that a worker trains in this time.
int64_t DoneIn(double time, double speed, int64_t unit) {
  constexpr double kRounding = 1e-9;
  return static_cast<int64_t>(time * speed / static_cast<double>(unit) + kRounding) * unit;
}

// Raises `samples` to `total` in `units`, of which only the last may be cut.
Counts FillTo(int64_t total, Counts samples, const Counts& units, const Speeds& speeds) {
  const double time =
      static_cast<double>(total - SumOf(samples)) / std::reduce(speeds.begin(), speeds.end());
  using Offer = std::pair<double, size_t>;  // When a rank would be done with one more unit.
  std::priority_queue<Offer, std::vector<Offer>, std::greater<>> offers;
  const auto offer = [&](size_t rank) {
    offers.emplace(static_cast<double>(samples[rank] + units[rank]) / speeds[rank], rank);
  };
  for (size_t rank = 0; rank < samples.size(); ++rank) {
    samples[rank] = std::max(samples[rank], DoneIn(time, speeds[rank], units[rank]));
    offer(rank);
  }
  for (int64_t left = total - SumOf(samples); left > 0;) {
    const size_t rank = offers.top().second;
    offers.pop();
    samples[rank] += std::min(left, units[rank]);
    left -= units[rank];
    offer(rank);
  }
  return samples;
}

Counts LeastBatches(const ShareRule& rule, Counts batches) {
  for (int64_t& batch : batches)
    batch = std::min(batch, std::max(rule.least_batch, rule.processes));
  return batches;
}

Counts DivideGlobalBatch(const ShareRule& rule, const Counts& batches, const Speeds& speeds) {
  const int64_t total = rule.global_batch;
  const Counts units(batches.size(), rule.processes);
  if (SumOf(units) >= total) return units;
  const Counts least = LeastBatches(rule, batches);
  const Counts fine = FillTo(total, SumOf(least) <= total ? least : units, units, speeds);
  if (SumOf(batches) > total) return fine;
  const Counts whole = FillTo(total, batches, batches, speeds);
  const bool is_near = TimeOf(whole, speeds) <= kWholeBatchTolerance * TimeOf(fine, speeds);
  return rule.least_batch == 0 || is_near ? whole : fine;
}

// The step lasts until one batch is full and all have their least size, or until some worker has
// rounded its part up from there.
Counts ShrinkBatches(const ShareRule& rule, const Counts& batches, const Speeds& speeds) {
  const Counts least = LeastBatches(rule, batches);
  const auto done_in = [&](double time, size_t rank) {
    return std::clamp(DoneIn(time, speeds[rank], rule.processes), least[rank], batches[rank]);
  };
  double shortest = HUGE_VAL;
  for (size_t rank = 0; rank < batches.size(); ++rank)
    shortest = std::min(shortest, static_cast<double>(batches[rank]) / speeds[rank]);
  shortest = std::max(shortest, TimeOf(least, speeds));
  std::set<double> times = {shortest};
  for (size_t rank = 0; rank < batches.size(); ++rank)
    times.insert(static_cast<double>(done_in(shortest, rank) + rule.processes) / speeds[rank]);

  Counts best;
  double best_pace = 0;
  for (const double time : times) {
    if (time < shortest) continue;
    Counts samples(batches.size());
    for (size_t rank = 0; rank < samples.size(); ++rank) samples[rank] = done_in(time, rank);
    const double pace = static_cast<double>(SumOf(samples)) /
                        (TimeOf(samples, speeds) + kFixedPartOfStep * shortest);
    if (pace <= best_pace) continue;
    best_pace = pace;
    best = std::move(samples);
  }
  return best;
}

}  // namespace

std::vector<int64_t> SamplesOfStep(const ShareRule& rule, absl::Span<const int64_t> batches,
                                   absl::Span<const int64_t> shares) {
  const Counts largest(batches.begin(), batches.end());
  const Speeds speeds =
      shares.empty() ? Speeds(batches.size(), 1) : Speeds(shares.begin(), shares.end());
  if (rule.global_batch > 0) return DivideGlobalBatch(rule, largest, speeds);
  return shares.empty() || rule.least_batch == 0 ? largest : ShrinkBatches(rule, largest, speeds);
}

}  // namespace gg
