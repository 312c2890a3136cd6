// SPDX-License-Identifier: Apache-2.0
#include "ggctl/client/job_log.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/status.h"
#include "proto/codec/stored_log.h"
#include "proto/codec/view_codec.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;
using TakeLog = absl::FunctionRef<bool(const v1::ReadLogsResponse&)>;

absl::StatusOr<LinesByWorker> StoredLinesFor(JobClient& client,
                                             const v1::ReadLogsRequest& request) {
  if (request.job().empty()) return LinesByWorker();
  auto log = ReadStoredLog([&](const v1::GetLogRequest& part) { return client.StoredLog(part); },
                           request.job(), SIZE_MAX);
  if (absl::IsDeadlineExceeded(log.status()) || absl::IsUnavailable(log.status())) return log;
  if (!log.ok())
    return LinesByWorker();  // It stores none, or the workers' call has the same error.
  const auto& wanted = request.worker_ids();
  std::erase_if(*log, [&](const auto& of) {
    return !wanted.empty() && std::count(wanted.begin(), wanted.end(), of.first) == 0;
  });
  return log;
}

v1::ReadLogsResponse SelectLines(const std::string& worker, std::vector<v1::LogLine> lines,
                                 const v1::LogQuery& query) {
  const absl::Time since = query.has_since() ? FromProto(query.since()) : absl::InfinitePast();
  const size_t count =
      query.has_tail() ? std::min<size_t>(query.tail(), lines.size()) : lines.size();
  v1::ReadLogsResponse response;
  response.set_worker_id(worker);
  for (v1::LogLine& line : absl::MakeSpan(lines).last(count)) {
    if (FromProto(line.time()) >= since) *response.add_lines() = std::move(line);
  }
  return response;
}

// `shown` has the time of each worker's newest line so far.
absl::Status FollowAfter(JobClient& client, v1::ReadLogsRequest request,
                         const std::map<std::string, absl::Time>& shown, TakeLog take) {
  request.mutable_query()->clear_tail();
  return client.ReadLogs(request, [&](const v1::ReadLogsResponse& response) {
    const auto newest = shown.find(response.worker_id());
    if (newest == shown.end()) return take(response);
    v1::ReadLogsResponse rest;
    rest.set_worker_id(response.worker_id());
    for (const v1::LogLine& line : response.lines()) {
      if (FromProto(line.time()) > newest->second) *rest.add_lines() = line;
    }
    return take(rest);
  });
}

}  // namespace

absl::Status ReadWholeLog(JobClient& client, const v1::ReadLogsRequest& request, TakeLog take) {
  GG_ASSIGN_OR_RETURN(LinesByWorker log, StoredLinesFor(client, request));
  if (log.empty()) return client.ReadLogs(request, take);
  const bool follows = request.query().follow();
  v1::ReadLogsRequest once = request;
  once.mutable_query()->set_follow(false);
  std::set<std::string> asked;
  bool omits_workers = false;
  GG_RETURN_IF_ERROR(client.ReadLogs(once, [&](const v1::ReadLogsResponse& response) {
    asked.insert(response.worker_id());
    omits_workers |= response.workers_omitted() > 0;
    for (const v1::LogLine& line : response.lines()) log[response.worker_id()].push_back(line);
    return follows || log.contains(response.worker_id()) || take(response);
  }));
  std::map<std::string, absl::Time> shown;
  for (auto& [worker, lines] : log) {
    if (omits_workers && !asked.contains(worker)) continue;
    OrderLines(lines);
    shown[worker] = FromProto(lines.back().time());
    if (!take(SelectLines(worker, std::move(lines), request.query()))) return absl::OkStatus();
  }
  return follows ? FollowAfter(client, request, shown, take) : absl::OkStatus();
}

}  // namespace gg
