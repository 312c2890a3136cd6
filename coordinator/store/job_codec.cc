// SPDX-License-Identifier: Apache-2.0
#include "coordinator/store/job_codec.h"

#include "coordinator/store/fields.h"
#include "proto/codec/assessment_codec.h"
#include "proto/codec/view_codec.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

#define GG_MACHINE_FIELDS(X) \
  X(worker_id) X(seconds) X(samples) X(samples_per_second) X(relative_speed) X(used_ratio)
#define GG_LIMIT_FIELDS(X) X(cause) X(worker_id) X(lost_ratio) X(message)

void WriteSpeedUse(const SpeedUse& use, v1::SpeedUse& message) {
  for (const SpeedUse::Machine& from : use.machines) {
    v1::SpeedUse::Machine& to = *message.add_machines();
    GG_MACHINE_FIELDS(GG_TO_MESSAGE)
  }
  for (const SpeedUse::Limit& from : use.limits) {
    v1::SpeedUse::Limit& to = *message.add_limits();
    GG_LIMIT_FIELDS(GG_TO_MESSAGE)
  }
  message.set_seconds(use.seconds);
  message.set_samples_per_second(use.samples_per_second);
  message.set_used_ratio(use.used_ratio);
}

SpeedUse ReadSpeedUse(const v1::SpeedUse& message) {
  SpeedUse use = {.seconds = message.seconds(),
                  .samples_per_second = message.samples_per_second(),
                  .used_ratio = message.used_ratio()};
  for (const v1::SpeedUse::Machine& from : message.machines()) {
    SpeedUse::Machine& to = use.machines.emplace_back();
    GG_MACHINE_FIELDS(GG_FROM_MESSAGE)
  }
  for (const v1::SpeedUse::Limit& from : message.limits()) {
    SpeedUse::Limit& to = use.limits.emplace_back();
    GG_LIMIT_FIELDS(GG_FROM_MESSAGE)
  }
  return use;
}

}  // namespace

// clang-format off
#define GG_RESULT_FIELDS(X) \
  X(test_accuracy) X(test_loss) X(samples_per_second) X(train_seconds) X(sent_bytes_per_step) \
  X(messages_per_step) X(comm_wait_ratio) X(consensus_distance) X(skipped_exchanges) X(steps) \
  X(epochs) X(parameter_norm) X(parameter_count) X(model_checksum) X(trades_late) \
  X(exchange_wait_seconds) X(ring_wait_seconds) X(ring_wait_ratio) X(ring_sent_bytes_per_step) \
  X(ring_messages_per_step) X(classes) X(regression)
#define GG_JOB_PROGRESS_FIELDS(X) \
  X(step) X(total_steps) X(epoch) X(total_epochs) X(loss) X(learning_rate) X(samples_per_second) \
  X(comm_wait_ratio) X(test_accuracy) X(eta_seconds) X(ring_wait_ratio) X(regression) \
  X(evaluation_ratio) X(bits)
#define GG_POINT_FIELDS(X) \
  X(epoch) X(step) X(train_seconds) X(sent_bytes) X(train_loss) X(test_accuracy) \
  X(consensus_distance) X(comm_wait_ratio) X(ring_wait_ratio) X(ring_sent_bytes)
#define GG_PAIRING_FIELDS(X) X(seed) X(workers) X(first_step) X(last_step) X(round)
// clang-format on
#define GG_RESULT_LISTS(X) \
  X(replica_accuracy) X(train_loss) X(epoch_test_accuracy) X(class_names) X(warnings)

v1::EpochPoint ToProto(const EpochPoint& from) {
  v1::EpochPoint to;
  GG_POINT_FIELDS(GG_TO_MESSAGE)
  GG_LOGGED_TO_MESSAGE()
  GG_KNOWN_TO_MESSAGE(test_loss)
  return to;
}

EpochPoint FromProto(const v1::EpochPoint& from) {
  EpochPoint to;
  GG_POINT_FIELDS(GG_FROM_MESSAGE)
  GG_LOGGED_FROM_MESSAGE()
  GG_KNOWN_FROM_MESSAGE(test_loss)
  return to;
}

v1::Pairing ToProto(const PairingReport& from) {
  v1::Pairing to;
  GG_PAIRING_FIELDS(GG_TO_MESSAGE)
  return to;
}

PairingReport FromProto(const v1::Pairing& from) {
  PairingReport to;
  GG_PAIRING_FIELDS(GG_FROM_MESSAGE)
  return to;
}

v1::JobProgress ToProto(const JobProgress& from) {
  v1::JobProgress to;
  GG_KNOWN_TO_MESSAGE(lost_steps)
  GG_JOB_PROGRESS_FIELDS(GG_TO_MESSAGE)
  GG_LOGGED_TO_MESSAGE()
  GG_KNOWN_TO_MESSAGE(test_loss)
  if (from.last_updated != absl::InfinitePast())
    *to.mutable_last_updated() = ToProto(from.last_updated);
  if (from.pairing.has_value()) *to.mutable_pairing() = ToProto(*from.pairing);
  if (from.speed_use.has_value()) WriteSpeedUse(*from.speed_use, *to.mutable_speed_use());
  if (from.total_speed_use.has_value())
    WriteSpeedUse(*from.total_speed_use, *to.mutable_total_speed_use());
  return to;
}

void AddCurve(const JobProgress& from, v1::JobProgress* to) {
  for (const EpochPoint& point : from.curve) *to->add_curve() = ToProto(point);
}

JobProgress FromProto(const v1::JobProgress& from) {
  JobProgress to;
  if (from.has_lost_steps()) to.lost_steps = static_cast<int64_t>(from.lost_steps());
  GG_JOB_PROGRESS_FIELDS(GG_FROM_MESSAGE)
  GG_LOGGED_FROM_MESSAGE()
  GG_KNOWN_FROM_MESSAGE(test_loss)
  if (from.has_last_updated()) to.last_updated = FromProto(from.last_updated());
  for (const v1::EpochPoint& point : from.curve()) to.curve.push_back(FromProto(point));
  if (from.has_pairing()) to.pairing = FromProto(from.pairing());
  if (from.has_speed_use()) to.speed_use = ReadSpeedUse(from.speed_use());
  if (from.has_total_speed_use()) to.total_speed_use = ReadSpeedUse(from.total_speed_use());
  return to;
}

v1::JobResult ToProto(const JobResult& from) {
  v1::JobResult to;
  GG_RESULT_FIELDS(GG_TO_MESSAGE)
  GG_LOGGED_TO_MESSAGE()
  GG_RESULT_LISTS(GG_LIST_TO_MESSAGE)
  if (from.assessment.samples > 0) *to.mutable_assessment() = AssessmentToProto(from.assessment);
  if (from.speed_use.has_value()) WriteSpeedUse(*from.speed_use, *to.mutable_speed_use());
  if (from.test_top5_accuracy >= 0) to.set_test_top5_accuracy(from.test_top5_accuracy);
  to.mutable_phase_seconds()->insert(from.phase_seconds.begin(), from.phase_seconds.end());
  return to;
}

JobResult FromProto(const v1::JobResult& from) {
  JobResult to;
  GG_RESULT_FIELDS(GG_FROM_MESSAGE)
  GG_LOGGED_FROM_MESSAGE()
  GG_RESULT_LISTS(GG_LIST_FROM_MESSAGE)
  to.assessment = AssessmentFromProto(from.assessment());
  if (from.has_speed_use()) to.speed_use = ReadSpeedUse(from.speed_use());
  if (from.has_test_top5_accuracy()) to.test_top5_accuracy = from.test_top5_accuracy();
  to.phase_seconds.insert(from.phase_seconds().begin(), from.phase_seconds().end());
  return to;
}

v1::Checkpoint ToProto(const JobCheckpoint& from) {
  v1::Checkpoint to;
  to.set_name(from.name);
  to.set_step(from.step);
  to.set_epoch(from.epoch);
  *to.mutable_time() = ToProto(from.time);
  to.set_workers(static_cast<uint32_t>(from.workers));
  to.set_replicas(static_cast<uint32_t>(from.replicas));
  to.set_bytes(from.bytes);
  to.set_is_output_only(from.is_output_only);
  return to;
}

JobCheckpoint FromProto(const v1::Checkpoint& from) {
  return {.name = from.name(),
          .step = from.step(),
          .epoch = from.epoch(),
          .time = FromProto(from.time()),
          .workers = static_cast<int>(from.workers()),
          .replicas = static_cast<int>(from.replicas()),
          .bytes = from.bytes(),
          .is_output_only = from.is_output_only()};
}

v1::JobEvent ToProto(const JobNote& from) {
  v1::JobEvent to;
  *to.mutable_time() = ToProto(from.time);
  to.set_type(from.warning ? "Warning" : "Normal");
  to.set_reason(from.reason);
  to.set_message(from.message);
  to.set_worker_id(from.worker_id);
  return to;
}

JobNote FromProto(const v1::JobEvent& from) {
  return {FromProto(from.time()), from.type() == "Warning", from.reason(), from.message(),
          from.worker_id()};
}

}  // namespace gg
