// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/views/worker_pace.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <utility>

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

constexpr double kNobody = std::numeric_limits<double>::quiet_NaN();

using Numbers = google::protobuf::RepeatedField<float>;

// NaN where nothing was told.
double At(const Numbers& numbers, int point) {
  return point < numbers.size() && numbers[point] >= 0 ? numbers[point] : kNobody;
}

// Of those that are known; the lower one of two.
double LowerMedian(std::vector<double> values) {
  std::erase_if(values, [](double value) { return std::isnan(value); });
  if (values.empty()) return kNobody;
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>((values.size() - 1) / 2);
  std::nth_element(values.begin(), middle, values.end());
  return *middle;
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

Slowness SlownessOf(const v1::JobHistory& history) {
  Slowness slowness(static_cast<size_t>(history.workers_size()));
  for (int point = 0; point < history.points_size(); ++point) {
    std::vector<double> seconds;
    for (const v1::WorkerTrack& worker : history.workers())
      seconds.push_back(At(worker.step_seconds(), point));
    const double median = LowerMedian(seconds);
    for (size_t i = 0; i < seconds.size(); ++i)
      slowness[i].push_back(median > 0 ? seconds[i] / median : kNobody);
  }
  return slowness;
}

std::vector<SlowWorker> SlowWorkers(const v1::JobHistory& history, int points) {
  const int begin = std::max(0, history.points_size() - points);
  const Slowness slowness = SlownessOf(history);
  std::vector<SlowWorker> slow;
  for (size_t i = 0; i < slowness.size(); ++i) {
    const double factor = LowerMedian({slowness[i].begin() + begin, slowness[i].end()});
    if (!(factor >= kSlowFactor)) continue;
    const v1::WorkerTrack& worker = history.workers(static_cast<int>(i));
    double own = 0, data = 0;
    for (int point = begin; point < history.points_size(); ++point) {
      const double step = At(worker.step_seconds(), point);
      const double samples = At(worker.data_seconds(), point);
      if (std::isnan(step) || std::isnan(samples)) continue;
      own += step;
      data += samples;
    }
    slow.push_back({worker.worker_id(), factor, 2 * data >= own ? "loading data" : "computing"});
  }
  std::sort(slow.begin(), slow.end(),
            [](const SlowWorker& a, const SlowWorker& b) { return a.factor > b.factor; });
  return slow;
}

}  // namespace gg
