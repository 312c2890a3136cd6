// SPDX-License-Identifier: Apache-2.0
//
// What the page shows of a cluster: the answers of JobService, from whoever can give them.
// Thread-safety: implementations are thread-safe. Errors are those of JobService.
#ifndef GOSSIPGRAD_WEB_CLUSTER_VIEW_H_
#define GOSSIPGRAD_WEB_CLUSTER_VIEW_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "gossipgrad/v1/file_service.pb.h"
#include "gossipgrad/v1/job_service.pb.h"

namespace gg {

class ClusterView {
 public:
  virtual ~ClusterView() = default;
  virtual absl::StatusOr<std::vector<gossipgrad::v1::Job>> BriefJobs() = 0;
  virtual absl::StatusOr<gossipgrad::v1::GetJobResponse> FindJob(
      const gossipgrad::v1::GetJobRequest& request) = 0;
  virtual absl::StatusOr<gossipgrad::v1::JobHistory> History(const std::string& job) = 0;
  virtual absl::StatusOr<gossipgrad::v1::ListWorkersResponse> Workers(
      const gossipgrad::v1::ListWorkersRequest& request) = 0;
  virtual absl::StatusOr<gossipgrad::v1::GetServerInfoResponse> Server() = 0;
  // As FileService answers.
  virtual absl::StatusOr<gossipgrad::v1::GetLogResponse> Log(
      const gossipgrad::v1::GetLogRequest& /*request*/) {
    return absl::NotFoundError("no log is stored");
  }
};

}  // namespace gg

#endif  // GOSSIPGRAD_WEB_CLUSTER_VIEW_H_
