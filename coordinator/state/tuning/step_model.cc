// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/step_model.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstddef>
#include <functional>
#include <numeric>
#include <utility>

#include "coordinator/state/job.h"

namespace gg {
namespace {

constexpr double kTieGain = 0.01;
// SamplesOfStep costs the members times their distinct shares, so a large job has few of those, and
// tries few divisions.
constexpr int kShareBitsOfLargeJob = 5;
constexpr size_t kTriesOfSmallJob = 16, kTriesOfLargeJob = 3;

bool HasManyMembers(const StepModel& model) {
  return model.members.size() > kMaxSmallSize;
}

// Returns the samples that each member trains in this time, with fractions.
std::vector<double> SamplesIn(const StepModel& model, double seconds) {
  std::vector<double> counts;
  counts.reserve(model.members.size());
  for (const MemberStep& member : model.members) {
    const double fixed = member.fixed_samples;
    const double count = std::max(0.0, seconds / member.seconds * (member.samples + fixed) - fixed);
    counts.push_back(
        model.rule.global_batch > 0 ? count : std::min(count, static_cast<double>(member.batch)));
  }
  return counts;
}

double SecondsForGlobalBatch(const StepModel& model) {
  constexpr int kBisections = 32;
  double low = 0;
  double high = model.members.front().SecondsFor(model.rule.global_batch);
  for (int i = 0; i < kBisections; ++i) {
    const double middle = std::midpoint(low, high);
    const std::vector<double> counts = SamplesIn(model, middle);
    const double sum = std::reduce(counts.begin(), counts.end());
    (sum < static_cast<double>(model.rule.global_batch) ? low : high) = middle;
  }
  return high;
}

// Returns the own times that are worth aiming at, the longest first. Without a global batch, the
// pace is highest where some member just finishes its batch, or where the exchange does.
std::vector<double> TargetSeconds(const StepModel& model) {
  if (model.rule.global_batch > 0) return {SecondsForGlobalBatch(model)};
  std::vector<double> all;
  for (const MemberStep& member : model.members)
    all.push_back(
        std::max(member.SecondsFor(member.batch), model.least_seconds - model.added_seconds));
  std::ranges::sort(all, std::greater());
  const size_t tries = HasManyMembers(model) ? kTriesOfLargeJob : kTriesOfSmallJob;
  std::vector<double> targets;
  for (size_t i = 1; i <= tries; ++i) targets.push_back(all[i * (all.size() - 1) / tries]);
  targets.erase(std::ranges::unique(targets).begin(), targets.end());
  return targets;
}

int64_t Coarse(int64_t share) {
  const int bits = std::bit_width(static_cast<uint64_t>(share));
  const int64_t unit = int64_t{1} << std::max(0, bits - kShareBitsOfLargeJob);
  return (share + unit / 2) / unit * unit;
}

}  // namespace

std::vector<int64_t> SharesOf(const std::vector<double>& weights) {
  const double largest = std::ranges::max(weights);
  std::vector<int64_t> shares;
  shares.reserve(weights.size());
  for (const double weight : weights) {
    const int64_t share =
        std::max<int64_t>(1, std::llround(weight / largest * ExchangeTuning::kFullShare));
    shares.push_back(weights.size() > kMaxSmallSize ? Coarse(share) : share);
  }
  return shares;
}

int64_t LeastSamples(const ShareRule& rule, int64_t batch) {
  return rule.least_batch == 0 ? batch
                               : std::min(batch, std::max(rule.least_batch, rule.processes));
}

Division Divide(const StepModel& model, std::vector<int64_t> shares) {
  std::vector<int64_t> batches;
  batches.reserve(model.members.size());
  for (const MemberStep& member : model.members) batches.push_back(member.batch);
  Division division;
  division.samples = SamplesOfStep(model.rule, batches, shares);
  division.shares = std::move(shares);
  double sum = 0;
  for (size_t rank = 0; rank < batches.size(); ++rank) {
    const int64_t samples = division.samples[rank];
    sum += static_cast<double>(samples);
    division.own_seconds = std::max(division.own_seconds, model.members[rank].SecondsFor(samples));
  }
  division.samples_per_second =
      sum / std::max(division.own_seconds + model.added_seconds, model.least_seconds);
  return division;
}

Division BestDivision(const StepModel& model) {
  Division best = Divide(model, {});
  if (!model.rule.has_choice()) return best;
  for (const double seconds : TargetSeconds(model)) {
    Division division = Divide(model, SharesOf(SamplesIn(model, seconds)));
    if (division.GainOver(best) > kTieGain) best = std::move(division);
  }
  return best;
}

}  // namespace gg
