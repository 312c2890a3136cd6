// SPDX-License-Identifier: Apache-2.0
//
// Which of many workers a WorkerQuery selects. The coordinator and ggctl share this, so that "the
// worst" are the same workers everywhere. Thread-safety: pure functions.
#ifndef GOSSIPGRAD_PROTO_JSON_WORKER_SELECTION_H_
#define GOSSIPGRAD_PROTO_JSON_WORKER_SELECTION_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "gossipgrad/v1/job_service.pb.h"

namespace gg {

// The fields of WorkerStatus that a query reads; much cheaper to make. The views are borrowed.
struct WorkerRow {
  absl::string_view name, host, state, job;
  std::string reason;
  bool has_rank = false;
  double samples_per_second = 0;
  double comm_wait_ratio = 0;
};
WorkerRow ToWorkerRow(const gossipgrad::v1::WorkerStatus& worker);

enum class WorkerListOrder { kAsGiven, kByName };

// Indices into `rows` of the page that `query` asks for. `order` applies unless it asks for the
// worst first, which is: absent workers and members with a reason, members that still prepare, the
// other members by falling time per sample (without waits), workers without a rank.
// `counts` may be null. Takes O(rows log(offset + limit)).
std::vector<size_t> SelectWorkers(const std::vector<WorkerRow>& rows,
                                  const gossipgrad::v1::WorkerQuery& query, WorkerListOrder order,
                                  gossipgrad::v1::WorkerCounts* counts);

// For the `limit` worst workers.
gossipgrad::v1::WorkerQuery WorstWorkersQuery(size_t limit);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_JSON_WORKER_SELECTION_H_
