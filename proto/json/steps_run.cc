// SPDX-License-Identifier: Apache-2.0
#include "proto/json/steps_run.h"

#include <algorithm>
#include <cmath>

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

// A point has the new size as soon as the coordinator decides on it, but the old step numbers until
// all workers have reported again. The jump comes within this many points that show progress.
constexpr int kPointsUntilRenumbered = 5;
// This bound keeps absurd reports within the range of the result.
constexpr double kMaxStepsRun = 1e18;

struct CountedPoint {
  const v1::HistoryPoint* point = nullptr;
  double steps_run = 0;
  int unsettled_points = 0;  // The numbers may still jump in this many points.
};

bool HasEpochLength(const v1::HistoryPoint& point) {
  return point.step() > 0 && point.epoch() > 0 && std::isfinite(point.epoch());
}

double MeanEpochLength(const v1::HistoryPoint& point) {
  return static_cast<double>(point.step()) / point.epoch();
}

// With a constant global batch the total stays, whoever comes or goes. Stored points may lack it.
bool IsRenumbered(const v1::HistoryPoint& from, const v1::HistoryPoint& to) {
  return from.total_steps() > 0 && to.total_steps() > 0 ? from.total_steps() != to.total_steps()
                                                        : from.workers() != to.workers();
}

// Epochs may differ in length, so they measure the distance only where step numbers cannot.
CountedPoint CountFrom(const CountedPoint& previous, const v1::HistoryPoint& point,
                       bool starts_from_zero) {
  const v1::HistoryPoint& from = *previous.point;
  int unsettled = IsRenumbered(from, point) ? kPointsUntilRenumbered : previous.unsettled_points;
  double steps = static_cast<double>(point.step()) - static_cast<double>(from.step());
  // A DDP program has no epochs, and may count each of its starts from 0.
  if (starts_from_zero && point.epoch() == 0 && point.first_view() != from.first_view())
    steps = static_cast<double>(point.step());
  if (unsettled > 0 && HasEpochLength(from) && HasEpochLength(point)) {
    const double epochs = point.epoch() - from.epoch();
    steps = epochs * std::min(MeanEpochLength(from), MeanEpochLength(point));
    if (epochs > 0) --unsettled;
  }
  return {&point, previous.steps_run + std::round(steps), unsettled};
}

}  // namespace

std::vector<uint64_t> StepsRun(const v1::JobHistory& history, const v1::JobProgress& progress) {
  std::vector<uint64_t> counts;
  std::vector<CountedPoint> lineage;  // These are the points that no restart has discarded.
  for (const v1::HistoryPoint& point : history.points()) {
    while (!lineage.empty() && lineage.back().point->epoch() > point.epoch()) lineage.pop_back();
    lineage.push_back(lineage.empty()
                          ? CountedPoint{&point, static_cast<double>(point.step())}
                          : CountFrom(lineage.back(), point, !progress.has_lost_steps()));
    const double steps = lineage.back().steps_run;
    counts.push_back(steps > 0 ? static_cast<uint64_t>(std::min(steps, kMaxStepsRun)) : 0);
  }
  return counts;
}

}  // namespace gg
