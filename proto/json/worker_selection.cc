// SPDX-License-Identifier: Apache-2.0
#include "proto/json/worker_selection.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "proto/json/text.h"

namespace gg {

namespace v1 = gossipgrad::v1;

namespace {

bool RowMatches(const WorkerRow& row, absl::string_view part) {
  const auto has = [&](absl::string_view text) {
    return std::search(text.begin(), text.end(), part.begin(), part.end(),
                       [](unsigned char a, unsigned char b) {
                         return absl::ascii_tolower(a) == absl::ascii_tolower(b);
                       }) != text.end();
  };
  return part.empty() || has(row.name) || has(row.host) || has(row.state) || has(row.job) ||
         has(row.reason);
}

// Smaller is worse. Never NaN, whatever a worker reports.
std::pair<int, double> Health(const WorkerRow& row) {
  if (row.state == "absent") return {0, 0};
  if (!row.has_rank) return {4, 0};
  const double seconds =
      row.samples_per_second > 0 ? (1 - row.comm_wait_ratio) / row.samples_per_second : 0;
  const bool unhealthy = !row.reason.empty() || row.state == "lost" || row.state == "failed";
  return {unhealthy ? 1 : row.state == "preparing" ? 2 : 3, seconds > 0 ? -seconds : 0};
}

}  // namespace

WorkerRow ToWorkerRow(const v1::WorkerStatus& worker) {
  return {.name = worker.worker_id(),
          .host = worker.host(),
          .state = worker.state(),
          .job = worker.job(),
          .reason = worker.reason(),
          .has_rank = worker.rank() >= 0,
          .samples_per_second = worker.samples_per_second(),
          .comm_wait_ratio = worker.comm_wait_ratio()};
}

std::vector<size_t> SelectWorkers(const std::vector<WorkerRow>& rows, const v1::WorkerQuery& query,
                                  WorkerListOrder order, v1::WorkerCounts* counts) {
  std::vector<size_t> places;
  std::vector<std::pair<int, double>> health(rows.size());
  std::map<absl::string_view, uint32_t> states;
  for (size_t i = 0; i < rows.size(); ++i) {
    ++states[rows[i].state];
    if (RowMatches(rows[i], query.match())) places.push_back(i);
    if (query.worst_first()) health[i] = Health(rows[i]);
  }
  if (counts != nullptr) {
    counts->set_matching(static_cast<uint32_t>(places.size()));
    for (const auto& [state, count] : states)
      (*counts->mutable_states())[std::string(state)] = count;
  }
  const size_t begin = std::min<size_t>(query.offset(), places.size());
  const size_t end =
      query.limit() == 0 ? places.size() : std::min(begin + query.limit(), places.size());
  const auto at = [&](size_t place) { return places.begin() + static_cast<ptrdiff_t>(place); };
  std::partial_sort(places.begin(), at(end), places.end(), [&](size_t a, size_t b) {
    if (health[a] != health[b]) return health[a] < health[b];
    return order == WorkerListOrder::kByName ? NaturalLess(rows[a].name, rows[b].name) : a < b;
  });
  return {at(begin), at(end)};
}

v1::WorkerQuery WorstWorkersQuery(size_t limit) {
  v1::WorkerQuery query;
  query.set_limit(static_cast<uint32_t>(limit));
  query.set_worst_first(true);
  return query;
}

}  // namespace gg
