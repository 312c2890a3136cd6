// SPDX-License-Identifier: Apache-2.0
//
// The documents that `-o json|yaml` prints and the API of the page answers with. Their keys are a promise (docs/ggctl.md): added to,
// never renamed. Times are RFC 3339 in UTC, durations seconds, shares and accuracies 0..1; what is not
// known is null. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_JSON_DOCUMENTS_H_
#define GOSSIPGRAD_PROTO_JSON_DOCUMENTS_H_

#include <nlohmann/json.hpp>
#include <vector>

#include "core/spec/job_spec.h"
#include "gossipgrad/v1/job.pb.h"

namespace gg {

// With "<hidden>" for each value of spec.script.env, which may be a token: for all that people look
// at or pass on.
gossipgrad::v1::Job WithoutEnvValues(gossipgrad::v1::Job job);
JobSpec WithoutEnvValues(JobSpec spec);

// {"apiVersion", "kind": "TrainingJob", "metadata": {name, labels, id, created, ...}, "spec",
// "status"}
nlohmann::ordered_json JobToJson(const gossipgrad::v1::Job& job);
nlohmann::ordered_json WorkerToJson(const gossipgrad::v1::WorkerStatus& worker);
nlohmann::ordered_json ResultToJson(const gossipgrad::v1::JobResult& result);

// {"apiVersion", "kind", "items"}
nlohmann::ordered_json ListToJson(const char* kind, std::vector<nlohmann::ordered_json> items);

// [{epoch, step, seconds, sent_bytes, train_loss, test_loss, test_accuracy, consensus_distance,
// comm_wait_ratio, ring_wait_ratio, ring_sent_bytes}], one for each epoch; of a job that goes on: none.
nlohmann::ordered_json CurveToJson(const gossipgrad::v1::JobProgress& progress);

// {"job_id", "points": [{time, step, epoch, loss, ...}], "workers": [{worker_id, step_seconds: [...], ...}],
// "workers_left_out"}: keys as the fields of the messages.
nlohmann::ordered_json HistoryToJson(const gossipgrad::v1::JobHistory& history,
                                     const gossipgrad::v1::JobProgress& progress);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_JSON_DOCUMENTS_H_
