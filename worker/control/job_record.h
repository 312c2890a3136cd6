// SPDX-License-Identifier: Apache-2.0
//
// The job at hand as the control stream sees it pass: its name and view, with which a worker registers anew, and what it has said of
// the job, which it says again then: the coordinator may have died before it read or kept that.
// Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_CONTROL_JOB_RECORD_H_
#define GOSSIPGRAD_WORKER_CONTROL_JOB_RECORD_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/checkpoint_id.h"
#include "gossipgrad/v1/worker_control.pb.h"

namespace gg {

class JobRecord {
 public:
  // An order, before the worker has it.
  void Ordered(const gossipgrad::v1::CoordinatorMessage& order);
  // The worker has something to say; it may have to wait for a stream.
  void Said(const gossipgrad::v1::WorkerMessage& report);
  // It was written to a stream.
  void Written(const gossipgrad::v1::WorkerMessage& report);

  const std::string& job_id() const {
    return job_id_;
  }                                        // "" = none; a job stays until its Stop or the next one
  uint64_t view() const { return view_; }  // the newest of that job
  // Until the worker has failed in it, or has told a coordinator that it has finished: hours of work are in that word.
  bool busy() const { return !job_id_.empty() && !failed_ && !end_.has_value(); }
  // It has finished, and no coordinator has been there to hear it.
  bool owes_result() const { return busy() && finished_; }

  // What was written of the job and still counts, in an order that a coordinator can take: of each epoch the last report, and of
  // checkpoints those that are kept, also after its Stop. Of incidents the one after which this worker needs a new view, until there is
  // one. How far it is comes before the checkpoints, also where that was not written yet: the coordinator tells by it which of them are old.
  std::vector<gossipgrad::v1::WorkerMessage> Again() const;

 private:
  std::string job_id_;
  uint64_t view_ = 0;
  bool failed_ = false, finished_ = false;  // said; `end_` once it was written
  std::optional<gossipgrad::v1::WorkerMessage> prepared_, progress_, end_;
  std::optional<gossipgrad::v1::WorkerMessage> plea_;  // an incident that only a new view ends
  std::map<uint32_t, gossipgrad::v1::WorkerMessage> epochs_;
  std::map<CheckpointId, gossipgrad::v1::WorkerMessage> checkpoints_;
  int64_t keep_ = 1;  // so many of them
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_CONTROL_JOB_RECORD_H_
