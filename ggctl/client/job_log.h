// SPDX-License-Identifier: Apache-2.0
//
// Joins the log that the coordinator has stored for a job with the lines that its workers still hold.
// Thread-safety: as the client.
#ifndef GOSSIPGRAD_GGCTL_CLIENT_JOB_LOG_H_
#define GOSSIPGRAD_GGCTL_CLIENT_JOB_LOG_H_

#include "absl/functional/function_ref.h"
#include "ggctl/client/client.h"

namespace gg {

// Works as JobClient::ReadLogs, but also gives the lines of workers that are gone.
absl::Status ReadWholeLog(JobClient& client, const gossipgrad::v1::ReadLogsRequest& request,
                          absl::FunctionRef<bool(const gossipgrad::v1::ReadLogsResponse&)> take);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_CLIENT_JOB_LOG_H_
