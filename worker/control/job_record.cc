// SPDX-License-Identifier: Apache-2.0
#include "worker/control/job_record.h"

#include <algorithm>
#include <utility>

#include "worker/control/outbox.h"

namespace gg {

using gossipgrad::v1::CoordinatorMessage;
using gossipgrad::v1::WorkerMessage;

void JobRecord::Ordered(const CoordinatorMessage& order) {
  switch (order.body_case()) {
    case CoordinatorMessage::kAssign:
      *this = JobRecord();
      keep_ = std::max<int64_t>(order.assign().spec().checkpoint().keep(), 1);
      job_id_ = order.assign().job_id();
      view_ = order.assign().view().number();
      return;
    case CoordinatorMessage::kNewView:
      if (order.new_view().job_id() != job_id_) return;
      view_ = std::max(view_, order.new_view().view().number());
      plea_.reset();
      return;
    case CoordinatorMessage::kStop:
      if (order.stop().job_id() == job_id_) {
        // They stay on the disk, and who restarts the job needs them.
        std::map<CheckpointId, WorkerMessage> checkpoints = std::move(checkpoints_);
        *this = JobRecord();
        checkpoints_ = std::move(checkpoints);
      }
      return;
    default:
      return;
  }
}

void JobRecord::Said(const WorkerMessage& report) {
  if (report.has_failed() && report.failed().job_id() == job_id_) failed_ = true;
  if (report.has_finished() && report.finished().job_id() == job_id_) finished_ = true;
  if (report.has_progress() && report.progress().job_id() == job_id_) progress_ = report;
}

void JobRecord::Written(const WorkerMessage& report) {
  switch (report.body_case()) {
    case WorkerMessage::kPrepared:
      if (report.prepared().job_id() == job_id_) prepared_ = report;
      return;
    case WorkerMessage::kCheckpointed:
      if (const auto id = ParseCheckpointName(report.checkpointed().name());
          id.has_value() && report.checkpointed().error().empty()) {
        checkpoints_[*id] = report;
        if (static_cast<int64_t>(checkpoints_.size()) > keep_)
          checkpoints_.erase(checkpoints_.begin());
      }
      return;
    case WorkerMessage::kEpoch:
      if (report.epoch().job_id() == job_id_) epochs_[report.epoch().epoch()] = report;
      return;
    case WorkerMessage::kIncident:
      if (report.incident().job_id() == job_id_ && IsPlea(report.incident())) plea_ = report;
      return;
    case WorkerMessage::kFinished:
      if (report.finished().job_id() == job_id_) end_ = report;
      return;
    case WorkerMessage::kFailed:
      if (report.failed().job_id() == job_id_) end_ = report;
      return;
    default:
      return;
  }
}

std::vector<WorkerMessage> JobRecord::Again() const {
  std::vector<WorkerMessage> reports;
  if (prepared_.has_value()) reports.push_back(*prepared_);
  for (const auto& [epoch, report] : epochs_) reports.push_back(report);
  if (progress_.has_value()) reports.push_back(*progress_);
  for (const auto& [id, report] : checkpoints_) reports.push_back(report);
  if (plea_.has_value()) reports.push_back(*plea_);
  if (end_.has_value()) reports.push_back(*end_);
  return reports;
}

}  // namespace gg
