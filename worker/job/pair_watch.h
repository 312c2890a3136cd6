// SPDX-License-Identifier: Apache-2.0
//
// Which peers the job at hand reaches over RDMA in its present view, and whether that is what it demands.
//
// Only failed attempts count against a link, never time alone: a pair retries when it has a message,
// and in a large job that may be minutes after the link has healed.
//
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_JOB_PAIR_WATCH_H_
#define GOSSIPGRAD_WORKER_JOB_PAIR_WATCH_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "core/ids.h"
#include "core/sync.h"
#include "worker/job/pair_ways.h"
#include "worker/transport/verbs/verbs_transport.h"

namespace gg {

class PairWatch {
 public:
  // Before the transport can have anything to say of that view.
  std::shared_ptr<PairWays> Watch(const std::string& job_id, const View& view, bool demanded);
  void Forget();  // the view at hand goes without RDMA

  // Changes of other jobs or views are left out.
  void Changed(const PairChange& change, absl::Time now);

  // kFailedPrecondition: RDMA is demanded, and a link failed before any of the job had worked, or
  // keeps failing for a minute. Names the peer and the reason.
  absl::Status Check() const;

 private:
  // Failures since the link last worked, in any view of the job.
  struct Outage {
    absl::Time since;
    int failures = 0;
  };

  mutable Mutex mu_;
  std::string job_id_ ABSL_GUARDED_BY(mu_);
  uint64_t view_ ABSL_GUARDED_BY(mu_) = 0;
  uint32_t section_ ABSL_GUARDED_BY(mu_) = 0;
  bool demanded_ ABSL_GUARDED_BY(mu_) = false;
  std::shared_ptr<PairWays> ways_ ABSL_GUARDED_BY(mu_);
  std::vector<std::string> ids_ ABSL_GUARDED_BY(mu_);           // by rank
  std::map<std::string, Outage> outages_ ABSL_GUARDED_BY(mu_);  // by worker id
  bool any_worked_ ABSL_GUARDED_BY(mu_) = false;
  std::string given_up_ ABSL_GUARDED_BY(mu_);  // "worker-c: the port is down"; "" = none
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_PAIR_WATCH_H_
