// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/worker_pace.h"

#include <algorithm>
#include <cmath>
#include <cstddef>

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr double kNobody = std::numeric_limits<double>::quiet_NaN();

using Numbers = google::protobuf::RepeatedField<float>;

// NaN where nothing was told.
double At(const Numbers& numbers, int point) {
  return point < numbers.size() && numbers[point] >= 0 ? numbers[point] : kNobody;
}

}  // namespace

std::vector<StepParts> StepPartsOf(const v1::JobHistory& history) {
  std::vector<StepParts> parts;
  for (int point = 0; point < history.points_size(); ++point) {
    double own = 0, data = 0, wait = 0, count = 0;
    for (const v1::WorkerTrack& worker : history.workers()) {
      const double step = At(worker.step_seconds(), point);
      if (std::isnan(step)) continue;
      const double samples = At(worker.data_seconds(), point);
      const double others = At(worker.wait_seconds(), point);
      own += step;
      data += std::isnan(samples) ? 0 : samples;
      wait += std::isnan(others) ? 0 : others;
      ++count;
    }
    StepParts& one = parts.emplace_back();
    if (count > 0) one = {std::max(0.0, own - data) / count, data / count, wait / count};
  }
  return parts;
}

std::vector<double> SlownessOf(const v1::WorkerTrack& worker, int points) {
  std::vector<double> slowness(static_cast<size_t>(points));
  for (int point = 0; point < points; ++point) slowness[point] = At(worker.slowness(), point);
  return slowness;
}

}  // namespace gg
