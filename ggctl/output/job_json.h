// SPDX-License-Identifier: Apache-2.0
//
// The documents of `-o json|yaml` that only ggctl has. The others, of jobs and workers, are in proto/json/documents.h, with what holds
// for all. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_JOB_JSON_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_JOB_JSON_H_

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "ggctl/jobfile/problem.h"
#include "gossipgrad/v1/job.pb.h"
#include "proto/json/documents.h"

namespace gg {

// {"apiVersion", "kind": "ProblemList", "items": [{severity, source, line, column, field, message,
// suggestion}]}
nlohmann::ordered_json ProblemsToJson(const std::vector<Problem>& problems);

// What `local run -o json` prints: the outcome flat, in one object.
struct RunOutcome {
  gossipgrad::v1::Job job;  // as last seen; may be empty when the coordinator never answered
  std::string state;        // "Succeeded", "Failed", "Cancelled"
  std::string reason;       // "" when it succeeded
  std::string culprit;      // the process whose end was that of the job, with how; "" when none was
  int workers = 0;
  int threads_per_worker = 0;
  int exit_code = 0;
  double wall_seconds = 0;  // from the first process started to the outcome
};
nlohmann::ordered_json OutcomeToJson(const RunOutcome& outcome);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_JOB_JSON_H_
