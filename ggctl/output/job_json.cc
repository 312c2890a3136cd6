// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/job_json.h"

#include <utility>

#include "absl/strings/string_view.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange_use.h"
#include "core/spec/job_spec.h"
#include "core/spec/model_rules.h"
#include "core/spec/schema.h"
#include "ggctl/output/views/job_workers.h"
#include "ggctl/output/views/script_job.h"
#include "proto/codec/job_spec_codec.h"
#include "proto/json/documents.h"
#include "proto/json/spec/spec_json.h"
#include "proto/json/values.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

using Json = nlohmann::ordered_json;

// A setting of the exchange; null where the method does not read it.
Json IfRead(const JobSpec& spec, absl::string_view path) {
  return IsUsed(spec.exchange, path) ? ValueToJson(GetField(*FindField(path), spec))
                                     : Json(nullptr);
}

}  // namespace

Json ProblemsToJson(const std::vector<Problem>& problems) {
  const auto text = [](const std::string& s) { return s.empty() ? Json(nullptr) : Json(s); };
  std::vector<Json> items;
  for (const Problem& p : problems) {
    const bool placed = p.position.line > 0;
    items.push_back({{"severity", p.severity == Severity::kError ? "error" : "warning"},
                     {"source", p.source},
                     {"line", placed ? Json(p.position.line) : Json(nullptr)},
                     {"column", placed ? Json(p.position.column) : Json(nullptr)},
                     {"field", text(p.path)},
                     {"message", p.message},
                     {"suggestion", text(p.suggestion)}});
  }
  return ListToJson("ProblemList", std::move(items));
}

Json OutcomeToJson(const RunOutcome& outcome) {
  const v1::Job& job = outcome.job;
  const JobSpec spec = FromProto(job.spec());
  const JobSpec tuned = Tuned(spec, FromProto(job.tuning()));
  Json lost = Json::array();
  for (const v1::WorkerStatus* worker : LostWorkers(job))
    lost.push_back({{"name", worker->worker_id()}, {"reason", worker->reason()}});
  Json json = {{"job", spec.name},
               {"state", outcome.state},
               {"reason", outcome.reason},
               {"culprit", outcome.culprit},
               {"exit_code", outcome.exit_code},
               {"workers", outcome.workers},
               {"threads_per_worker", outcome.threads_per_worker},
               {"lost_workers", std::move(lost)},
               {"model", ModelLabel(spec.model)},
               {"loss", spec.model.loss},
               {"seed", spec.train.seed},
               {"algorithm", spec.exchange.algorithm},
               {"schedule", IfRead(spec, "spec.exchange.schedule")},
               {"payload", IfRead(tuned, "spec.exchange.payload")},
               {"overlap", IfRead(tuned, "spec.exchange.overlap")},
               {"batch_size", spec.train.batch_size},
               {"precision", spec.train.precision}};
  if (job.has_tuning()) json["tuning"] = JobToJson(job)["status"]["tuning"];
  if (spec.runs_script()) {
    for (const char* key : {"model", "loss", "batch_size", "precision"}) json[key] = nullptr;
    json["command"] = spec.script.command;
    json["warnings"] = ScriptWarnings(job);
    json["evaluation_ratio"] = NumberToJson(job.progress().evaluation_ratio());
  }
  v1::JobResult result = job.result();
  const bool known = job.has_result();
  if (!known) {
    // How far it came.
    result.set_steps(job.progress().step());
    result.set_epochs(job.progress().epoch());
    result.set_samples_per_second(job.progress().samples_per_second());
    result.set_comm_wait_ratio(job.progress().comm_wait_ratio());
    result.set_ring_wait_ratio(job.progress().ring_wait_ratio());
    result.set_test_accuracy(-1);
    if (job.progress().has_total_speed_use())
      *result.mutable_speed_use() = job.progress().total_speed_use();
    *result.mutable_logged() = job.progress().logged();
  }
  json.update(ResultToJson(result));
  if (!known) {
    for (const char* key :
         {"test_loss", "train_seconds", "sent_bytes_per_step", "messages_per_step",
          "consensus_distance", "skipped_exchanges", "trades_late", "parameter_count",
          "parameter_norm", "model_checksum", "exchange_wait_seconds", "ring_wait_seconds",
          "ring_sent_bytes_per_step", "ring_messages_per_step"}) {
      json[key] = nullptr;
    }
  }
  json["wall_seconds"] = NumberToJson(outcome.wall_seconds);
  return json;
}

}  // namespace gg
