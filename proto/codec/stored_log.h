// SPDX-License-Identifier: Apache-2.0
//
// Reads the log that a coordinator has stored for a job.
// Thread-safety: pure functions but for `get`. Errors: those of `get`.
#ifndef GOSSIPGRAD_PROTO_CODEC_STORED_LOG_H_
#define GOSSIPGRAD_PROTO_CODEC_STORED_LOG_H_

#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "gossipgrad/v1/file_service.pb.h"
#include "gossipgrad/v1/log.pb.h"

namespace gg {

using LinesByWorker = std::map<std::string, std::vector<gossipgrad::v1::LogLine>>;
using GetLog = absl::FunctionRef<absl::StatusOr<gossipgrad::v1::GetLogResponse>(
    const gossipgrad::v1::GetLogRequest&)>;

// Returns the lines of the job of that name or id, as OrderLines leaves them. It reads from the
// end, and stops once it has `enough`. A warning stands in the place of dropped lines.
absl::StatusOr<LinesByWorker> ReadStoredLog(GetLog get, const std::string& job, size_t enough);

// Sorts one worker's lines by time, and removes those that have come twice.
void OrderLines(std::vector<gossipgrad::v1::LogLine>& lines);

}  // namespace gg

#endif  // GOSSIPGRAD_PROTO_CODEC_STORED_LOG_H_
