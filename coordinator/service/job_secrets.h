// SPDX-License-Identifier: Apache-2.0
//
// The values of the secrets of unfinished jobs. They lie beside the store, never in it, so that no
// snapshot has them (docs/security.md#secrets).
// Thread-safety: for the loop thread.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_JOB_SECRETS_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_JOB_SECRETS_H_

#include <filesystem>
#include <map>
#include <string>

#include "absl/status/status.h"
#include "coordinator/state/cluster_state.h"

namespace gg {

using SecretValues = std::map<std::string, std::string>;  // By the variable's name.

class JobSecrets {
 public:
  // Reads what an earlier process has left in `directory`. With "", they stay in memory.
  explicit JobSecrets(std::filesystem::path directory);

  // They are on the disk when it returns. Errors are those of platform/file.h.
  absl::Status Put(const std::string& job_id, SecretValues values);
  SecretValues Of(const std::string& job_id) const;
  void ForgetEnded(const ClusterState& state);

 private:
  const std::filesystem::path directory_;
  std::map<std::string, SecretValues> by_job_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_JOB_SECRETS_H_
