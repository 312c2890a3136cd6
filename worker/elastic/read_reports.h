// SPDX-License-Identifier: Apache-2.0
//
// Brings to rank 0 which samples the members of a built-in job have read in their present epoch, so
// that a checkpoint of rank 0 alone stands for all. Each member reports to its parent in
// member_tree.h what it and those below it have read. Nobody waits for a report: what is missing
// from a checkpoint is read again.
// Thread-safety: for the job thread.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_READ_REPORTS_H_
#define GOSSIPGRAD_WORKER_ELASTIC_READ_REPORTS_H_

#include <cstdint>
#include <map>
#include <memory>

#include "absl/time/time.h"
#include "worker/samples/sample_set.h"
#include "worker/transport/transport.h"

namespace gg {

class ReadReports {
 public:
  // Every member makes one, once in a group. `group` must outlive it. An epoch has `samples`.
  ReadReports(PeerGroup& group, int64_t samples, absl::Time now);
  ~ReadReports();

  // Reports are a second apart, or more where they would exceed 20 kB/s. Rank 0 sends none.
  bool IsDue(absl::Time now) const { return group_.self() > 0 && now >= last_ + interval_; }
  // Sends the last epoch of `read`, which has this member's own samples by epoch.
  void Send(std::map<uint64_t, SampleSet> read, absl::Time now);
  // Adds the reported samples to those epochs that `read` has.
  void AddTo(std::map<uint64_t, SampleSet>& read) const;

 private:
  class Inbox;  // Shared with the transport's callbacks.

  PeerGroup& group_;
  const std::shared_ptr<Inbox> inbox_;
  const absl::Duration interval_;
  absl::Time last_;
  uint32_t sent_ = 0;
  std::weak_ptr<const void> in_flight_;  // The last report, until the transport is done with it.
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_READ_REPORTS_H_
