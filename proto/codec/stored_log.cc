// SPDX-License-Identifier: Apache-2.0
#include "proto/codec/stored_log.h"

#include <algorithm>
#include <utility>

#include "core/status.h"

namespace gg {
namespace {

namespace v1 = gossipgrad::v1;

std::pair<int64_t, int32_t> TimeOfLine(const v1::LogLine& line) {
  return {line.time().seconds(), line.time().nanos()};
}

void MarkDroppedBefore(LinesByWorker& log) {
  for (auto& [worker, lines] : log) {
    v1::LogLine gap;
    *gap.mutable_time() = std::ranges::min_element(lines, {}, TimeOfLine)->time();
    gap.set_level("warning");
    gap.set_message(
        "lines dropped here: the coordinator keeps the start and the end of a long log");
    lines.insert(lines.begin(), std::move(gap));
  }
}

}  // namespace

void OrderLines(std::vector<v1::LogLine>& lines) {
  std::ranges::stable_sort(lines, {}, TimeOfLine);
  const auto is_same = [](const v1::LogLine& a, const v1::LogLine& b) {
    return TimeOfLine(a) == TimeOfLine(b) && a.message() == b.message();
  };
  lines.erase(std::unique(lines.begin(), lines.end(), is_same), lines.end());
}

absl::StatusOr<LinesByWorker> ReadStoredLog(GetLog get, const std::string& job, size_t enough) {
  v1::GetLogRequest request;
  request.set_job(job);
  GG_ASSIGN_OR_RETURN(const v1::GetLogResponse listed, get(request));
  request.set_job(listed.job_id());
  LinesByWorker log;
  size_t count = 0;
  for (int index = listed.segments_size() - 1; index >= 0 && count < enough; --index) {
    if (request.segment() > listed.segments(index) + 1) MarkDroppedBefore(log);
    request.set_segment(listed.segments(index));
    GG_ASSIGN_OR_RETURN(const v1::GetLogResponse response, get(request));
    v1::LogSegment segment;
    if (!segment.ParseFromString(response.data()) && segment.batches_size() > 0)
      segment.mutable_batches()->RemoveLast();
    for (int at = segment.batches_size() - 1; at >= 0 && count < enough; --at) {
      v1::LogLines batch;
      if (!batch.ParseFromString(segment.batches(at).lines())) continue;
      count += static_cast<size_t>(batch.lines_size());
      for (v1::LogLine& line : *batch.mutable_lines())
        log[segment.batches(at).worker_id()].push_back(std::move(line));
    }
  }
  for (auto& [worker, lines] : log) OrderLines(lines);
  return log;
}

}  // namespace gg
