// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/step_times.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <ranges>
#include <utility>

namespace gg {
namespace {

// A difference must show in so many reports in a row, which rare long steps never do. A member that
// has only just begun needs fewer, and so does a large job, whose reports cover many steps.
constexpr size_t kReportsToLeaveEqualShares = 5, kReportsToChangeShares = 4, kMinProofReports = 3;
// It must also last. The shorter the steps are, the more a busy moment looks like a slow machine.
constexpr double kMinProofSeconds = 0.8, kMaxProofSeconds = 3;
constexpr double kStepForMinSeconds = 0.1;

// The noise is that of the logarithm of a report's time. It comes from the differences between the
// last reports, of which the largest tenth may be outliers.
constexpr size_t kNoiseReports = 32;
constexpr double kNoiseQuantile = 0.9, kQuantileOverSigma = 2.33;
constexpr size_t kMinOwnDifferences = 21;  // for a member to count as noisier than the others
// Few differences say little, so this noise counts as so many more.
constexpr double kAssumedNoise = 0.2, kAssumedDifferences = 4;
constexpr double kErrorOfMedian = 1.25;  // against that of a mean
// A job tests millions of times, and none of those may be fooled.
constexpr double kStandardErrors = 5;

// Too large a fixed part would make the shares swing. Too small a one only takes another change.
constexpr double kFixedPartCaution = 0.7;

// Waiting for a core does not count, because a scheduler can favour some of equal workers for long.
// It does if it slows a member so many times as much as the others.
constexpr double kMaxContention = 3;
constexpr size_t kRecentReports = 32;  // for the contention and the waiting
// The exchange limits the step if it takes this part of it, and even the slowest member waits.
constexpr double kBoundExchangePart = 0.7, kBoundWaitPart = 0.1;

// A member's times for one step of its present size, by report. The newest comes first.
struct Series {
  std::vector<double> times;      // without waiting for a core
  std::vector<double> own_times;  // with it
  std::vector<double> spans;      // the seconds from the start of that report until the newest
  size_t least_reports = 0;       // that can prove a difference
  double noise = 0;
};

// Where the true median of some reports lies.
struct Interval {
  double low = 0, median = 0, high = 0;
};

auto LastReports(const MemberPace& pace, size_t count) {
  return pace.reports | std::views::reverse |
         std::views::take(std::min(count, pace.reports_at_size));
}

// Returns the part of its own time in which a typical member has a core.
double TypicalUncontendedPart(const Job& job) {
  std::vector<double> parts;
  for (const JobMember& member : job.members) {
    for (const StepTotals& report : LastReports(member.pace, kRecentReports))
      parts.push_back(report.uncontended_seconds / report.own_seconds);
  }
  return std::clamp(UpperMedian(std::move(parts)), 1 / kMaxContention, 1.0);
}

double TimeOf(const StepTotals& report, double uncontended_part) {
  const double typical = uncontended_part * report.own_seconds;
  const double uncontended = std::min(report.uncontended_seconds, report.own_seconds);
  return (kMaxContention * uncontended > typical ? uncontended : typical) / report.steps;
}

std::optional<Series> SeriesOf(const Job& job, const MemberPace& pace, double uncontended_part) {
  Series series;
  std::vector<double> whole_steps;
  for (const StepTotals& report : LastReports(pace, pace.reports.size())) {
    if (report.samples == 0) return std::nullopt;
    const double scale = pace.reports.back().step_samples() / report.step_samples();
    series.times.push_back(scale * TimeOf(report, uncontended_part));
    series.own_times.push_back(scale * report.own_step());
    series.spans.push_back(report.seconds() + (series.spans.empty() ? 0 : series.spans.back()));
    if (whole_steps.size() < kMinProofReports) whole_steps.push_back(report.whole_step());
  }
  if (series.times.size() < kMinProofReports) return std::nullopt;
  const double seconds =
      std::clamp(kMinProofSeconds * kStepForMinSeconds / std::ranges::min(whole_steps),
                 kMinProofSeconds, kMaxProofSeconds);
  const auto lasting =
      static_cast<size_t>(std::ranges::lower_bound(series.spans, seconds) - series.spans.begin());
  const bool has_dropped_reports = pace.reports_at_size > pace.reports.size();
  if (lasting == series.spans.size() && !has_dropped_reports) return std::nullopt;
  const size_t in_a_row = IsLarge(job)                ? kMinProofReports
                          : job.tuning.shares.empty() ? kReportsToLeaveEqualShares
                                                      : kReportsToChangeShares;
  series.least_reports = std::max(lasting + 1, in_a_row);
  return series;
}

double NoiseOf(std::vector<double> differences) {
  const auto at = differences.begin() +
                  static_cast<ptrdiff_t>(kNoiseQuantile * static_cast<double>(differences.size()));
  std::ranges::nth_element(differences, at);
  return *at / kQuantileOverSigma;
}

void MeasureNoise(std::vector<Series>* all) {
  std::vector<double> pooled;
  for (Series& series : *all) {
    std::vector<double> differences;
    for (size_t i = 1; i < std::min(series.times.size(), kNoiseReports); ++i)
      differences.push_back(std::abs(std::log(series.times[i] / series.times[i - 1])));
    pooled.append_range(differences);
    if (differences.size() >= kMinOwnDifferences) series.noise = NoiseOf(std::move(differences));
  }
  const auto count = static_cast<double>(pooled.size());
  const double variance = count * std::pow(NoiseOf(std::move(pooled)), 2) +
                          kAssumedDifferences * kAssumedNoise * kAssumedNoise;
  const double common = std::sqrt(variance / (count + kAssumedDifferences));
  for (Series& series : *all) series.noise = std::max(series.noise, common);
}

double StandardError(double noise, size_t reports) {
  return kErrorOfMedian * noise / std::sqrt(static_cast<double>(reports));
}

// The interval holds for log-normal noise, and by the sign test for noise of any other shape. The
// latter ignores at least `min_outliers` reports at each end.
Interval IntervalOf(const std::vector<double>& times, size_t reports, double noise,
                    double min_outliers = 0) {
  std::vector<double> sorted(std::from_range, times | std::views::take(reports));
  std::ranges::sort(sorted);
  const auto count = static_cast<double>(reports);
  const auto outliers =
      static_cast<size_t>(std::max(min_outliers, (count - kStandardErrors * std::sqrt(count)) / 2));
  // The mean of two middle reports could lie between an old speed and a new one.
  const double median = sorted[(reports - 1) / 2];
  const double margin = std::exp(kStandardErrors * StandardError(noise, reports));
  return {std::min(sorted[outliers], median / margin), median,
          std::max(sorted[reports - 1 - outliers], median * margin)};
}

size_t ReportsIn(const Series& series, int doublings) {
  return std::min(series.least_reports << doublings, series.times.size());
}

// Takes as many reports as agree with the newer ones, so it is exact for a steady member, and quick
// for one whose speed has changed.
void Estimate(const Series& series, MemberStep* step) {
  double low = 0, high = HUGE_VAL;
  for (int doublings = 0;; ++doublings) {
    const size_t reports = ReportsIn(series, doublings);
    // The oldest report may be partly from before a change.
    const Interval interval = IntervalOf(series.times, reports, series.noise, /*min_outliers=*/1);
    if (interval.median < low || interval.median > high) return;
    step->seconds = interval.median;
    step->error = StandardError(series.noise, reports);
    if (reports == series.times.size()) return;
    low = std::max(low, interval.low);
    high = std::min(high, interval.high);
  }
}

// Moves each member's time as near to a common one as its noise and its waits for a core allow.
ProvenTimes Prove(const std::vector<Series>& all, int doublings, StepModel model) {
  ProvenTimes proven = {.model = std::move(model), .seconds = HUGE_VAL};
  std::vector<double> medians;
  std::vector<std::pair<double, double>> bounds;
  for (const Series& series : all) {
    const size_t reports = ReportsIn(series, doublings);
    const Interval time = IntervalOf(series.times, reports, series.noise);
    const Interval own = IntervalOf(series.own_times, reports, series.noise);
    medians.insert(medians.end(), {time.median, own.median});
    // Older reports prove nothing that the newest deny.
    const size_t newest = ReportsIn(series, 0);
    bounds.emplace_back(std::min(time.low, IntervalOf(series.times, newest, 0).median),
                        std::max(own.high, IntervalOf(series.own_times, newest, 0).median));
    proven.seconds = std::min(proven.seconds, series.spans[reports - 1]);
  }
  std::ranges::sort(medians);
  proven.common_seconds = std::sqrt(medians[all.size() - 1] * medians[all.size()]);
  for (size_t rank = 0; rank < all.size(); ++rank) {
    double& seconds = proven.model.members[rank].seconds;
    seconds = std::clamp(proven.common_seconds, bounds[rank].first, bounds[rank].second);
    proven.has_difference |= seconds != proven.common_seconds;
  }
  return proven;
}

// What even the slowest member spends beside its own time is the cost of the exchange.
void AddExchange(const Job& job, const std::optional<LinkFacts>& link, double uncontended_part,
                 StepModel* model) {
  double added = HUGE_VAL;
  double slowest = 0;
  for (size_t rank = 0; rank < job.members.size(); ++rank) {
    std::vector<double> rests;
    for (const StepTotals& report : LastReports(job.members[rank].pace, kRecentReports))
      rests.push_back(report.whole_step() - TimeOf(report, uncontended_part));
    added = std::min(added, UpperMedian(std::move(rests)));
    slowest = std::max(slowest, model->members[rank].seconds);
  }
  model->added_seconds = added;
  if (!link.has_value()) return;
  const double whole = slowest + added;
  const double exchange =
      ExchangeSeconds(WithSettings(job.spec.exchange, *link, job.tuning), *link);
  model->least_seconds = std::min(exchange, whole);
  if (exchange > added && exchange >= kBoundExchangePart * whole &&
      added >= kBoundWaitPart * whole) {
    // The computing hides behind the exchange.
    model->least_seconds = whole;
    model->added_seconds = 0;
  }
}

}  // namespace

std::optional<StepTimes> MeasureStepTimes(const Job& job, const std::optional<LinkFacts>& link) {
  StepTimes times;
  StepModel& model = times.estimate;
  model.rule = job.members.front().progress.sharing.rule();
  const double uncontended_part = TypicalUncontendedPart(job);
  std::vector<Series> all;
  for (const JobMember& member : job.members) {
    const SharingReport& sharing = member.progress.sharing;
    std::optional<Series> series = SeriesOf(job, member.pace, uncontended_part);
    if (!series.has_value() || sharing.batch == 0 || sharing.rule() != model.rule)
      return std::nullopt;
    all.push_back(*std::move(series));
    model.members.push_back({.batch = sharing.batch,
                             .samples = member.pace.reports.back().step_samples(),
                             .fixed_samples = FixedSamples(member.pace, kFixedPartCaution)});
  }
  MeasureNoise(&all);
  for (size_t rank = 0; rank < all.size(); ++rank) Estimate(all[rank], &model.members[rank]);
  AddExchange(job, link, uncontended_part, &model);
  for (int doublings = 0;; ++doublings) {
    times.proven.push_back(Prove(all, doublings, model));
    const auto is_used_up = [&](const Series& series) {
      return ReportsIn(series, doublings) == series.times.size();
    };
    if (std::ranges::all_of(all, is_used_up)) return times;
  }
}

}  // namespace gg
