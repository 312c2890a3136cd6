// SPDX-License-Identifier: Apache-2.0
#include "proto/json/documents.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "core/spec/data_paths.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/model_rules.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/assessment_json.h"
#include "proto/json/brief_job.h"
#include "proto/json/spec/api_version.h"
#include "proto/json/spec/spec_json.h"
#include "proto/json/speed_use_json.h"
#include "proto/json/text.h"
#include "proto/json/values.h"

namespace gg {

namespace v1 = gossipgrad::v1;
using Json = nlohmann::ordered_json;

namespace {

constexpr char kHiddenEnvValue[] = "<hidden>";

template <typename Repeated>
Json Numbers(const Repeated& values) {
  Json list = Json::array();
  for (const double v : values) list.push_back(NumberToJson(v));
  return list;
}

Json PhasesToJson(const v1::JobResult& result) {
  // The map of protobuf has no order; a stable text needs one.
  const std::map<std::string, double> sorted(result.phase_seconds().begin(),
                                             result.phase_seconds().end());
  Json phases = Json::object();
  for (const auto& [name, seconds] : sorted) phases[name] = NumberToJson(seconds);
  return phases;
}

// With one decimal, as far as the slowest worker is; null while the number of steps is not known.
Json ProgressPercent(const v1::JobProgress& p) {
  if (p.total_steps() == 0) return nullptr;
  const double share = static_cast<double>(p.step()) / static_cast<double>(p.total_steps());
  return std::floor(std::min(share, 1.0) * 1000) / 10;
}

Json PointToJson(const v1::EpochPoint& p) {
  return {{"epoch", p.epoch()},
          {"step", p.step()},
          {"seconds", NumberToJson(p.train_seconds())},
          {"sent_bytes", NumberToJson(p.sent_bytes())},
          {"train_loss", NumberToJson(p.train_loss())},
          {"test_loss", TestLossToJson(p)},
          {"test_accuracy", KnownToJson(p.test_accuracy())},
          {"consensus_distance", KnownToJson(p.consensus_distance())},
          {"comm_wait_ratio", NumberToJson(p.comm_wait_ratio())},
          {"ring_wait_ratio", NumberToJson(p.ring_wait_ratio())},
          {"ring_sent_bytes", NumberToJson(p.ring_sent_bytes())}};
}

Json ProgressToJson(const v1::JobProgress& p) {
  Json json = {{"step", p.step()},
               {"total_steps", p.total_steps() == 0 ? Json(nullptr) : Json(p.total_steps())},
               {"percent", ProgressPercent(p)},
               {"epoch", NumberToJson(p.epoch())},
               {"total_epochs", p.total_epochs()},
               {"loss", NumberToJson(p.loss())},
               {"learning_rate", NumberToJson(p.learning_rate())},
               {"samples_per_second", NumberToJson(p.samples_per_second())},
               {"comm_wait_ratio", NumberToJson(p.comm_wait_ratio())},
               {"ring_wait_ratio", NumberToJson(p.ring_wait_ratio())},
               {"test_accuracy", KnownToJson(p.test_accuracy())},
               {"test_loss", TestLossToJson(p)},
               {"eta_seconds", KnownToJson(p.eta_seconds())},
               {"last_updated", TimeToJson(p.has_last_updated(), p.last_updated())},
               {"regression", p.regression()},
               {"evaluation_ratio", NumberToJson(p.evaluation_ratio())},
               {"bits", p.bits() == 0 ? Json(nullptr) : Json(p.bits())},
               {"lost_steps", p.has_lost_steps() ? Json(p.lost_steps()) : Json(nullptr)},
               {"curve", CurveToJson(p)}};
  if (p.has_speed_use()) json["speed_use"] = SpeedUseToJson(p.speed_use());
  if (p.has_total_speed_use()) json["total_speed_use"] = SpeedUseToJson(p.total_speed_use());
  return json;
}

// The values with which the view runs, whether the tuning or the spec sets them.
Json TuningToJson(const v1::Job& job) {
  const ExchangeTuning tuning = FromProto(job.tuning());
  const ExchangeSpec exchange = Tuned(FromProto(job.spec()), tuning).exchange;
  const int64_t workers =
      std::ranges::count_if(job.workers(), [](const auto& worker) { return worker.rank() >= 0; });
  return {{"mode", "lock-step"},  // There is no other, but keys are never removed.
          {"shares", tuning.shares},
          {"algorithm", exchange.algorithm},
          {"payload", exchange.payload},
          {"overlap", exchange.overlap},
          {"encoding", exchange.encoding},
          {"partners", PlanOf(exchange, std::max<int64_t>(1, workers)).partners},
          {"fragments", exchange.fragments},
          {"period", std::max<int64_t>(1, exchange.period)},
          {"ring_paused", tuning.ring_paused}};
}

Json CheckpointToJson(const v1::Checkpoint& c) {
  Json json = {{"name", c.name()},
               {"step", c.step()},
               {"epoch", NumberToJson(c.epoch())},
               {"replicas", c.replicas()},
               {"workers", c.workers()},
               {"bytes", c.bytes()},
               {"time", TimeToJson(c.has_time(), c.time())}};
  if (c.uploaded()) json["uploaded"] = true;
  if (c.passed_over()) json["passed_over"] = true;
  if (c.loaded()) json["loaded"] = true;
  if (c.is_output_only()) json["output_only"] = true;
  return json;
}

}  // namespace

Json ResultToJson(const v1::JobResult& r) {
  Json json = {
      {"test_accuracy", KnownToJson(r.test_accuracy())},
      {"test_top5_accuracy", KnownToJson(r.has_test_top5_accuracy() ? r.test_top5_accuracy() : -1)},
      {"test_loss", KnownToJson(r.test_loss())},
      {"replica_accuracy", Numbers(r.replica_accuracy())},
      {"train_loss", Numbers(r.train_loss())},
      {"test_accuracy_by_epoch", Numbers(r.epoch_test_accuracy())},
      {"steps", r.steps()},
      {"epochs", NumberToJson(r.epochs())},
      {"samples_per_second", NumberToJson(r.samples_per_second())},
      {"train_seconds", NumberToJson(r.train_seconds())},
      {"sent_bytes_per_step", NumberToJson(r.sent_bytes_per_step())},
      {"messages_per_step", NumberToJson(r.messages_per_step())},
      {"comm_wait_ratio", NumberToJson(r.comm_wait_ratio())},
      {"exchange_wait_seconds", NumberToJson(r.exchange_wait_seconds())},
      {"ring_wait_seconds", NumberToJson(r.ring_wait_seconds())},
      {"ring_wait_ratio", NumberToJson(r.ring_wait_ratio())},
      {"ring_sent_bytes_per_step", NumberToJson(r.ring_sent_bytes_per_step())},
      {"ring_messages_per_step", NumberToJson(r.ring_messages_per_step())},
      {"consensus_distance", KnownToJson(r.consensus_distance())},
      {"skipped_exchanges", r.skipped_exchanges()},
      {"trades_late", r.trades_late()},
      {"parameter_count", r.parameter_count()},
      {"parameter_norm", NumberToJson(r.parameter_norm())},
      {"model_checksum", ChecksumText(r.model_checksum())},
      {"phase_seconds", PhasesToJson(r)},
      {"regression", r.regression()},
      {"classes", r.classes() == 0 ? Json(nullptr) : Json(r.classes())},
      {"class_names", std::vector<std::string>(r.class_names().begin(), r.class_names().end())}};
  json.update(AssessmentToJson(r));
  if (r.has_speed_use()) json["speed_use"] = SpeedUseToJson(r.speed_use());
  for (const std::string& warning : r.warnings()) json["warnings"].push_back(warning);
  return WithLogged(r, std::move(json));
}

Json CurveToJson(const v1::JobProgress& progress) {
  Json curve = Json::array();
  for (const v1::EpochPoint& point : progress.curve())
    curve.push_back(WithLogged(point, PointToJson(point)));
  return curve;
}

Json WorkerToJson(const v1::WorkerStatus& w) {
  Json json = {
      {"name", w.worker_id()},
      {"state", w.state()},
      {"job", w.job()},
      {"rank", w.rank() < 0 ? Json(nullptr) : Json(w.rank())},
      {"host", w.host()},
      {"topology", std::map<std::string, std::string>(w.topology().begin(), w.topology().end())},
      {"pid", w.pid()},
      {"address", w.address()},
      {"transport", w.transport()},
      {"rdma", w.rdma()},
      {"drained", w.drained()},
      {"device", w.device()},
      {"step", w.step()},
      {"epoch", NumberToJson(w.epoch())},
      {"loss", NumberToJson(w.loss())},
      {"samples_per_second", NumberToJson(w.samples_per_second())},
      {"comm_wait_ratio", NumberToJson(w.comm_wait_ratio())},
      {"ring_wait_ratio", NumberToJson(w.ring_wait_ratio())},
      {"skipped_exchanges", w.skipped_exchanges()},
      {"reason", w.reason()},
      {"last_heartbeat", TimeToJson(w.has_last_heartbeat(), w.last_heartbeat())}};
  if (w.slowness() > 0) json["slowness"] = NumberToJson(w.slowness());
  if (!w.straggler().empty()) json["straggler"] = w.straggler();
  if (!w.nat_address().empty()) json["nat_address"] = w.nat_address();
  if (w.runs_scripts()) json["runs_scripts"] = true;
  return WithLogged(w, std::move(json));
}

v1::Job WithoutEnvValues(v1::Job job) {
  if (job.spec().has_data()) {
    auto& data = *job.mutable_spec()->mutable_data();
    data.set_path(MaskUrlSecrets(data.path()));
    data.set_test_path(MaskUrlSecrets(data.test_path()));
  }
  if (!job.spec().has_script()) return job;
  for (std::string& word : *job.mutable_spec()->mutable_script()->mutable_command())
    word = MaskUrlSecrets(word);
  for (auto& entry : *job.mutable_spec()->mutable_script()->mutable_env())
    entry.second = kHiddenEnvValue;
  return job;
}

JobSpec WithoutEnvValues(JobSpec spec) {
  for (std::string* path : {&spec.data.path, &spec.data.test_path}) *path = MaskUrlSecrets(*path);
  for (std::string& word : spec.script.command) word = MaskUrlSecrets(word);
  for (auto& [name, value] : spec.script.env) value = kHiddenEnvValue;
  return spec;
}

Json JobToJson(const v1::Job& job) {
  Json json = JobFileJson(FromProto(job.spec()));
  Json& metadata = json["metadata"];
  metadata["id"] = job.id();
  metadata["created"] = TimeToJson(job.has_created(), job.created());
  metadata["revision"] = job.revision();
  Json status = {
      {"state", StateName(job.state())},
      {"reason", job.reason()},
      {"failure_code", job.failure_code()},
      {"started", TimeToJson(job.has_started(), job.started())},
      {"finished", TimeToJson(job.has_finished(), job.finished())},
      {"view", job.view()},
      {"progress", job.has_progress() ? WithLogged(job.progress(), ProgressToJson(job.progress()))
                                      : Json(nullptr)},
      {"result", job.has_result() ? ResultToJson(job.result()) : Json(nullptr)}};
  if (!job.owner().empty()) status["owner"] = job.owner();
  Json workers = Json::array(), conditions = Json::array(), events = Json::array();
  Json checkpoints = Json::array();
  for (const v1::Checkpoint& c : job.checkpoints()) checkpoints.push_back(CheckpointToJson(c));
  for (const v1::WorkerStatus& worker : job.workers()) workers.push_back(WorkerToJson(worker));
  for (const v1::Condition& c : job.conditions()) {
    if (c.type() == kMembersOmitted) continue;
    conditions.push_back({{"type", c.type()},
                          {"status", c.status()},
                          {"reason", c.reason()},
                          {"message", c.message()},
                          {"last_transition_time",
                           TimeToJson(c.has_last_transition_time(), c.last_transition_time())}});
  }
  for (const v1::JobEvent& e : job.events()) {
    events.push_back({{"time", TimeToJson(e.has_time(), e.time())},
                      {"type", e.type()},
                      {"reason", e.reason()},
                      {"message", e.message()},
                      {"worker", e.worker_id()}});
  }
  if (job.has_tuning()) status["tuning"] = TuningToJson(job);
  status["restarts"] = job.restarts();
  if (job.has_last_save()) status["last_save"] = CheckpointToJson(job.last_save());
  for (const v1::Restart& restart : job.last_restarts()) {
    status["last_restarts"].push_back({{"time", TimeToJson(restart.has_time(), restart.time())},
                                       {"cause", restart.cause()},
                                       {"reason", restart.reason()}});
  }
  if (!job.sites().empty())
    status["sites"] = std::map<std::string, uint32_t>(job.sites().begin(), job.sites().end());
  status["checkpoints"] = std::move(checkpoints);
  status["workers"] = std::move(workers);
  if (const size_t omitted = OmittedMembers(job); omitted > 0) status["members_omitted"] = omitted;
  status["conditions"] = std::move(conditions);
  status["events"] = std::move(events);
  json["status"] = std::move(status);
  return json;
}

Json ListToJson(const char* kind, std::vector<Json> items) {
  return {{"apiVersion", kApiVersion}, {"kind", kind}, {"items", Json(std::move(items))}};
}

}  // namespace gg
