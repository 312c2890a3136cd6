// SPDX-License-Identifier: Apache-2.0
#include "coordinator/history/history_sample.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <utility>
#include <vector>

#include "proto/codec/view_codec.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

constexpr double kUnknown = -1;
constexpr double kNoLoss = std::numeric_limits<double>::quiet_NaN();

// Of numbers that are not negative; `otherwise` when there is none.
double Mean(const std::vector<double>& values, double otherwise) {
  if (values.empty()) return otherwise;
  return std::accumulate(values.begin(), values.end(), 0.0) / static_cast<double>(values.size());
}

void AddKnown(double value, std::vector<double>* values) {
  if (std::isfinite(value) && value >= 0) values->push_back(value);
}

v1::HistoryPoint UnknownPoint() {
  v1::HistoryPoint point;
  point.set_loss(kNoLoss);
  point.set_loss_min(kNoLoss);
  point.set_loss_max(kNoLoss);
  point.set_learning_rate(kUnknown);
  point.set_samples_per_second(kUnknown);
  point.set_distance_min(kUnknown);
  point.set_distance_median(kUnknown);
  point.set_distance_max(kUnknown);
  point.set_staleness_steps(kUnknown);
  point.set_test_accuracy(kUnknown);
  return point;
}

void SetLoss(const std::vector<double>& losses, v1::HistoryPoint* point) {
  if (losses.empty()) return;
  const auto [least, most] = std::minmax_element(losses.begin(), losses.end());
  point->set_loss_min(*least);
  point->set_loss_max(*most);
  point->set_loss(Mean(losses, kNoLoss));
}

void SetDistance(std::vector<double> distances, v1::HistoryPoint* point) {
  if (distances.empty()) return;
  std::sort(distances.begin(), distances.end());
  const size_t half = distances.size() / 2;
  point->set_distance_min(distances.front());
  point->set_distance_median(
      distances.size() % 2 == 1 ? distances[half] : (distances[half - 1] + distances[half]) / 2);
  point->set_distance_max(distances.back());
}

// `waits`: the share of each worker's last steps. How much of it is the ring's is known of the whole run only.
void SetWaiting(const std::vector<double>& waits, const JobProgress& progress,
                v1::HistoryPoint* point) {
  const double waiting = Mean(waits, progress.comm_wait_ratio);
  const double of_ring =
      progress.comm_wait_ratio > 0 ? progress.ring_wait_ratio / progress.comm_wait_ratio : 0;
  point->set_comm_wait_ratio(waiting);
  point->set_ring_wait_ratio(waiting * std::clamp(of_ring, 0.0, 1.0));
}

}  // namespace

std::optional<HistorySample> SampleOf(const Job& job, const JobProgress& progress) {
  HistorySample sample{UnknownPoint(), {}};
  std::vector<double> losses, distances, ages, waits;
  uint64_t skipped = 0;
  bool stepped = false;
  for (const JobMember& member : job.members) {
    const ProgressReport& report = member.progress;
    if (report.step == 0) continue;
    stepped = true;
    skipped += report.skipped_exchanges;
    AddKnown(job.spec.runs_script() ? LoggedLoss(report.logged) : report.loss, &losses);
    AddKnown(report.partner_distance, &distances);
    AddKnown(report.staleness_steps, &ages);
    const double whole = report.step_seconds + report.step_wait_seconds;
    if (!(whole > 0) || member.phase == MemberPhase::kFinished) continue;
    waits.push_back(report.step_wait_seconds / whole);
    sample.workers[member.worker.worker_id] = {
        static_cast<float>(report.step_seconds), static_cast<float>(report.step_data_seconds),
        static_cast<float>(report.step_wait_seconds),
        static_cast<float>(member.pace.slowness > 0 ? member.pace.slowness : kUnknown)};
  }
  // After a restart, `progress` still has what the script logged in the steps that were discarded.
  if (!stepped) return std::nullopt;
  if (losses.empty() && sample.workers.empty() && progress.logged.empty()) return std::nullopt;
  for (const JobMember& member : job.gone) skipped += member.progress.skipped_exchanges;
  v1::HistoryPoint& point = sample.point;
  *point.mutable_time() = ToProto(progress.last_updated);
  point.set_step(progress.step);
  point.set_total_steps(progress.total_steps);
  point.set_epoch(progress.epoch);
  point.set_first_view(job.first_view);
  point.set_learning_rate(progress.learning_rate);
  point.set_samples_per_second(progress.samples_per_second);
  point.set_skipped_exchanges(skipped);
  point.set_workers(static_cast<uint32_t>(job.view_size));
  point.set_test_accuracy(progress.test_accuracy);
  if (!(progress.test_loss < 0)) point.set_test_loss(progress.test_loss);
  point.mutable_logged()->insert(progress.logged.begin(), progress.logged.end());
  SetLoss(losses, &point);
  SetDistance(std::move(distances), &point);
  SetWaiting(waits, progress, &point);
  point.set_staleness_steps(Mean(ages, kUnknown));
  return sample;
}

v1::JobHistory HistoryOfCurve(const Job& job) {
  v1::JobHistory history;
  history.set_job_id(job.id);
  for (const EpochPoint& epoch : job.progress.curve) {
    v1::HistoryPoint& point = *history.add_points();
    point = UnknownPoint();
    *point.mutable_time() = ToProto(job.training + absl::Seconds(epoch.train_seconds));
    point.set_step(epoch.step);
    point.set_epoch(epoch.epoch);
    point.set_loss(epoch.train_loss);
    point.mutable_logged()->insert(epoch.logged.begin(), epoch.logged.end());
    point.set_comm_wait_ratio(epoch.comm_wait_ratio);
    point.set_ring_wait_ratio(epoch.ring_wait_ratio);
    point.set_workers(static_cast<uint32_t>(job.view_size));
    point.set_test_accuracy(epoch.test_accuracy);
    if (!(epoch.test_loss < 0)) point.set_test_loss(epoch.test_loss);
  }
  return history;
}

}  // namespace gg
