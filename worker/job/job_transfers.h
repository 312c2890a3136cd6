// SPDX-License-Identifier: Apache-2.0
//
// What a job needs of the coordinator's files. The daemon implements it.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_JOB_JOB_TRANSFERS_H_
#define GOSSIPGRAD_WORKER_JOB_JOB_TRANSFERS_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "core/spec/job_spec.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {

class JobTransfers {
 public:
  using MayContinue = std::function<absl::Status()>;

  virtual ~JobTransfers() = default;

  // Comes first for each job, and the other calls are about that job. Unpacks its archive, if any.
  virtual absl::Status Begin(const gossipgrad::v1::Assign& assign, const JobSpec& spec,
                             const MayContinue& may_continue) = 0;
  // Says for each later view whether this worker is its rank 0. One that becomes it blocks until it
  // has the files that the script has saved, and one that ceases to be until it has uploaded them.
  // A failure becomes an event of the job.
  virtual void SetWriter(bool is_writer, uint64_t view, const MayContinue& may_continue) = 0;
  // Returns at once. It replaces an older checkpoint that still waits for its turn. `paths` are
  // the files of one replica, with its manifest last.
  virtual void UploadCheckpoint(const std::string& name, uint32_t training,
                                const std::vector<std::string>& paths) = 0;
  // Uploads the model that this worker has written, if so, and waits for the checkpoints. A failure
  // becomes an event of the job. kFailedPrecondition: it was the only way to deliver the model.
  virtual absl::Status Finish(bool with_model, const MayContinue& may_continue) = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_JOB_TRANSFERS_H_
