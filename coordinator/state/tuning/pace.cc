// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/pace.h"

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <utility>

namespace gg {
namespace {

constexpr double kStragglerExcessSeconds = 1;
constexpr double kMaxExcessSeconds = 2;  // so that a recovery shows soon
// Slow steps count from this part of the limit on, or one just beyond it would take long to name.
constexpr double kAllowedOfLimit = 2.0 / 3;
constexpr double kStrainSeconds = 0.5;  // an excess that is more than noise
// A witness has reported at most this long before the suspect, and had no strain for this long.
constexpr absl::Duration kWitnessLag = absl::Milliseconds(500);
constexpr absl::Duration kWitnessCalm = absl::Seconds(2);
constexpr absl::Duration kRecoveryTime = absl::Seconds(5);
constexpr int kMaxRecoveryDoublings = 6;

// Of the typical step. One report counts as at most so many times the value before it.
constexpr double kNewestWeight = 0.3;
constexpr double kMaxJump = 2;

constexpr size_t kMinReports = 3;
constexpr size_t kSpeedReports = 5;  // Their median is the member's speed.
// Steps of sizes that differ by less are compared by their time for each sample. Beyond it, a fixed
// part would look like another speed.
constexpr double kOtherSizeFactor = 1.08;
constexpr double kFixedPartSizeFactor = 1.3;  // Sizes must differ by so much to show that part.
// A member whose steps take so many times as long or as short has another speed.
constexpr double kOtherSpeedFactor = 1.5;
constexpr double kMaxFixedPart = 0.98;
constexpr double kFreezeSeconds = 1;
// A stall loses so much time, and its steps take so many times as long as those around it.
constexpr double kStallSeconds = 0.5;
constexpr double kStallFactor = 2;

bool AreWithin(double factor, double a, double b) {
  return std::max(a, b) <= factor * std::min(a, b);
}

// The median of the last reports, at the size of the newest.
SizedStep RecentStep(const MemberPace& pace) {
  const size_t count = std::min({pace.reports_at_size, pace.reports.size(), kSpeedReports});
  if (count == 0 || pace.reports.back().samples == 0) return {};
  std::vector<double> speeds;
  for (const StepTotals& report : pace.reports | std::views::reverse | std::views::take(count))
    speeds.push_back(report.samples / report.own_seconds);
  const double samples = pace.reports.back().step_samples();
  const auto [slowest, fastest] = std::ranges::minmax(speeds);
  return {samples, samples / UpperMedian(std::move(speeds)), samples / fastest, samples / slowest};
}

// What the member has lost at its former size says nothing about the new one.
void BeginSize(MemberPace* pace) {
  pace->former_size = pace->reports_at_size >= kMinReports ? RecentStep(*pace) : SizedStep();
  pace->reports_at_size = 0;
  pace->typical_step = 0;
  pace->excess_seconds = 0;
}

// Small changes add up, so the size is compared with the oldest that would still count.
bool HasOtherSize(const MemberPace& pace, const StepTotals& report) {
  const size_t count = std::min(pace.reports_at_size, pace.reports.size());
  return count > 0 && !AreWithin(kOtherSizeFactor, report.step_samples(),
                                 pace.reports[pace.reports.size() - count].step_samples());
}

void MeasureSpeed(MemberPace* pace) {
  const SizedStep step = RecentStep(*pace);
  if (step.samples == 0) return;
  pace->speed.samples_per_second = step.samples / step.seconds;
  // Later reports may be about another speed.
  if (pace->reports_at_size >= kMinReports && pace->reports_at_size <= kSpeedReports &&
      pace->former_size.samples > 0 &&
      !AreWithin(kFixedPartSizeFactor, pace->former_size.samples, step.samples)) {
    pace->speed.before = pace->former_size;
    pace->speed.after = step;
  }
}

}  // namespace

void StepTotals::Add(const StepTotals& other, double weight) {
  steps += weight * other.steps;
  own_seconds += weight * other.own_seconds;
  data_seconds += weight * other.data_seconds;
  wait_seconds += weight * other.wait_seconds;
  uncontended_seconds += weight * other.uncontended_seconds;
  samples += weight * other.samples;
}

double UpperMedian(std::vector<double> values) {
  if (values.empty()) return 0;
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

void AddSteps(const StepTotals& report, double limit, size_t max_reports, absl::Time now,
              MemberPace* pace) {
  pace->measured_at = now;
  if (HasOtherSize(*pace, report)) BeginSize(pace);
  pace->reports.push_back(report);
  while (pace->reports.size() > max_reports) pace->reports.pop_front();
  ++pace->reports_at_size;
  MeasureSpeed(pace);

  double& typical = pace->typical_step;
  if (typical == 0) typical = report.own_step();
  typical += kNewestWeight * (std::min(report.own_step(), kMaxJump * typical) - typical);

  if (!(limit > 0)) return;
  const double before = pace->excess_seconds;
  const double allowed = report.own_step() > limit ? kAllowedOfLimit * limit : limit;
  pace->excess_seconds =
      std::clamp(before + report.own_seconds - report.steps * allowed, 0.0, kMaxExcessSeconds);
  if (before == 0) pace->in_excess = {};
  pace->in_excess.Add(report);
  if (std::max(before, pace->excess_seconds) >= kStrainSeconds) pace->strained_at = now;
}

bool HasExcess(const MemberPace& pace) {
  return pace.excess_seconds >= kStragglerExcessSeconds;
}

WitnessSpan WitnessSpanOf(const MemberPace& pace) {
  return {pace.strained_at + kWitnessCalm, pace.measured_at + kWitnessLag};
}

bool HasRecovered(const MemberPace& pace) {
  const int doublings = std::clamp(pace.times_named - 1, 0, kMaxRecoveryDoublings);
  return pace.strained_at + kRecoveryTime * (1 << doublings) <= pace.measured_at;
}

StepTotals RecentSteps(const MemberPace& pace, double seconds) {
  StepTotals sum;
  size_t count = 0;
  for (auto report = pace.reports.rbegin(); report != pace.reports.rend(); ++report) {
    const double fits = (seconds - sum.seconds()) / report->seconds();
    if (++count > kMinReports && fits <= 0) break;
    sum.Add(*report, count <= kMinReports ? 1 : std::min(fits, 1.0));
  }
  return sum;
}

double LastFreeze(const MemberPace& pace) {
  if (pace.reports.size() < 2) return 0;
  const StepTotals& last = pace.reports.back();
  const double lost = last.own_seconds - last.steps * pace.reports.rbegin()[1].own_step();
  // Reports of steps that are merely slow are short, or have one step.
  return last.steps > 1 && lost >= kFreezeSeconds ? lost : 0;
}

double StallIn(const MemberPace& pace, size_t report) {
  const std::deque<StepTotals>& reports = pace.reports;
  if (report == 0 || report + 1 >= reports.size()) return 0;
  const double around = std::max(reports[report - 1].own_step(), reports[report + 1].own_step());
  const double lost = reports[report].own_seconds - reports[report].steps * around;
  return lost >= kStallSeconds && reports[report].own_step() >= kStallFactor * around ? lost : 0;
}

double FixedSamples(const MemberPace& pace, double caution) {
  const auto [small, large] =
      std::ranges::minmax(pace.speed.before, pace.speed.after, {}, &SizedStep::samples);
  const SizedStep now = RecentStep(pace);
  if (small.samples == 0 || now.samples == 0) return 0;
  const double longer = std::lerp(large.seconds, large.longest, caution);
  const double shorter = std::lerp(small.seconds, small.shortest, caution);
  const double slope = (longer - shorter) / (large.samples - small.samples);
  const double part = std::clamp(1 - slope * large.samples / longer, 0.0, kMaxFixedPart);
  const double fixed = large.samples * part / (1 - part);
  const SizedStep& then = pace.speed.after;
  const double expected = then.seconds * (now.samples + fixed) / (then.samples + fixed);
  return AreWithin(kOtherSpeedFactor, expected, now.seconds) ? fixed : 0;
}

}  // namespace gg
