// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/pace.h"

#include <algorithm>
#include <cstddef>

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

constexpr double kKeptSeconds = 20;
constexpr size_t kMaxReportsKept = 128;
constexpr size_t kMinReports = 3;
// Steps have changed for good if the last kMinReports or more differ from the earlier ones so much.
constexpr double kLastingFactor = 1.5;
// A report with so much own time, and steps so much longer than those around it, holds a freeze.
constexpr double kFreezeSeconds = 1;
constexpr double kFreezeFactor = 2;

bool AreAlike(double a, double b) {
  return std::max(a, b) < kLastingFactor * std::min(a, b);
}

// Freezes are single reports: a row of slow ones is a slow phase.
bool HasFrozen(const MemberPace& pace) {
  const std::deque<StepTotals>& reports = pace.reports;
  for (size_t i = 1; i < reports.size(); ++i) {
    const double after = i + 1 < reports.size() ? reports[i + 1].own_step() : 0;
    const double around = std::max(reports[i - 1].own_step(), after);
    if (reports[i].own_seconds >= kFreezeSeconds && reports[i].own_step() >= kFreezeFactor * around)
      return true;
  }
  return false;
}

}  // namespace

void StepTotals::Add(const StepTotals& other, double weight) {
  steps += weight * other.steps;
  own_seconds += weight * other.own_seconds;
  data_seconds += weight * other.data_seconds;
  wait_seconds += weight * other.wait_seconds;
  uncontended_seconds += weight * other.uncontended_seconds;
}

double UpperMedian(std::vector<double> values) {
  if (values.empty()) return 0;
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
}

void AddSteps(const StepTotals& report, double limit, absl::Time now, MemberPace* pace) {
  pace->measured_at = now;
  std::deque<StepTotals>& reports = pace->reports;
  reports.push_back(report);
  double seconds = 0;
  for (const StepTotals& kept : reports) seconds += kept.seconds();
  while (reports.size() > kMaxReportsKept ||
         (reports.size() > 2 * kMinReports && seconds - reports.front().seconds() > kKeptSeconds)) {
    seconds -= reports.front().seconds();
    reports.pop_front();
  }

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
    sum.Add(*report, ++count <= kMinReports ? 1 : std::clamp(fits, 0.0, 1.0));
  }
  return sum;
}

double LongestReport(const MemberPace& pace) {
  double longest = 0;
  for (const StepTotals& report : pace.reports) longest = std::max(longest, report.own_seconds);
  return longest;
}

double LastFreeze(const MemberPace& pace) {
  if (pace.reports.size() < 2) return 0;
  const StepTotals& last = pace.reports.back();
  const double lost = last.own_seconds - last.steps * pace.reports.rbegin()[1].own_step();
  // Reports of steps that are merely slow are short, or have one step.
  return last.steps > 1 && lost >= kFreezeSeconds ? lost : 0;
}

double RecentSpeed(const MemberPace& pace, double seconds) {
  if (pace.reports.empty()) return 0;
  const StepTotals window = RecentSteps(pace, seconds);
  const double newest = pace.reports.back().own_step();
  StepTotals row;
  size_t count = 0;
  for (auto report = pace.reports.rbegin();
       report != pace.reports.rend() && AreAlike(report->own_step(), newest); ++report, ++count) {
    row.Add(*report);
  }
  StepTotals earlier = window;
  earlier.Add(row, -1);
  // A worker that freezes now and then is not fast because it is between two freezes.
  const bool lasting = count >= kMinReports && earlier.steps >= 1 &&
                       !AreAlike(row.own_step(), earlier.own_step()) &&
                       (row.own_step() > earlier.own_step() || !HasFrozen(pace));
  return 1 / (lasting ? row : window).own_step();
}

}  // namespace gg
