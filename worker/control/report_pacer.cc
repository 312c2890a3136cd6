// SPDX-License-Identifier: Apache-2.0
#include "worker/control/report_pacer.h"

#include <algorithm>
#include <utility>

namespace gg {
namespace {

absl::Duration SaneInterval(double seconds) {
  return absl::Seconds(seconds > 0.05 ? std::min(seconds, 60.0) : 0.05);
}

// Makes `newer` cover the steps of both, so that a freeze between two beats is not lost.
void MergeProgress(const gossipgrad::v1::Progress& older, gossipgrad::v1::Progress* newer) {
  if (older.job_id() != newer->job_id()) return;
  if (newer->transport().empty()) newer->set_transport(older.transport());
  if (older.view() != newer->view() || newer->measured_steps() == 0) return;
  const uint32_t steps = older.measured_steps() + newer->measured_steps();
  const double weight = static_cast<double>(older.measured_steps()) / steps;
  const auto mean = [weight](double before, double now) { return now + weight * (before - now); };
  newer->set_step_seconds(mean(older.step_seconds(), newer->step_seconds()));
  newer->set_step_data_seconds(mean(older.step_data_seconds(), newer->step_data_seconds()));
  newer->set_step_wait_seconds(mean(older.step_wait_seconds(), newer->step_wait_seconds()));
  newer->set_step_uncontended_seconds(
      mean(older.step_uncontended_seconds(), newer->step_uncontended_seconds()));
  newer->set_measured_steps(steps);
}

}  // namespace

absl::Duration ReportInterval(const gossipgrad::v1::Registered& registered) {
  return registered.report_seconds() > 0 ? SaneInterval(registered.report_seconds())
                                         : absl::ZeroDuration();
}

void ReportPacer::Follow(const gossipgrad::v1::Registered& registered) {
  holds_ = registered.report_seconds() > 0;
  interval_ = holds_ ? ReportInterval(registered) : SaneInterval(registered.heartbeat_seconds());
}

std::vector<gossipgrad::v1::WorkerMessage> ReportPacer::Say(gossipgrad::v1::WorkerMessage message) {
  std::vector<gossipgrad::v1::WorkerMessage> now;
  if (holds_ && message.has_progress() && !message.progress().completing()) {
    if (held_.has_value()) MergeProgress(held_->progress(), message.mutable_progress());
    held_ = std::move(message);
    return now;
  }
  if (held_.has_value() && !message.has_metrics()) {
    now.push_back(std::move(*held_));
    held_.reset();
  }
  now.push_back(std::move(message));
  return now;
}

gossipgrad::v1::WorkerMessage ReportPacer::Beat(absl::Time now) {
  last_beat_ = now;
  gossipgrad::v1::WorkerMessage beat;
  if (held_.has_value()) {
    beat = std::move(*held_);
    held_.reset();
  } else {
    beat.mutable_heartbeat()->set_sequence(++sequence_);
  }
  return beat;
}

}  // namespace gg
