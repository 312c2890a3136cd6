// SPDX-License-Identifier: Apache-2.0
//
// Which peers of a job this worker reaches over RDMA, and what of that its user should hear: each reason once for each peer, peers of
// one reason together.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_JOB_PAIR_WAYS_H_
#define GOSSIPGRAD_WORKER_JOB_PAIR_WAYS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "core/ids.h"
#include "core/sync.h"

namespace gg {

class PairWays {
 public:
  explicit PairWays(const View& view);

  // Messages to `peer` take another way from now on; `reason` and `missing_ports` as the transport says them (PairChange). A
  // peer's first way over RDMA is no news, unless ports are missing.
  void Changed(Rank peer, bool rdma, const std::string& reason,
               const std::string& missing_ports = "");

  enum class Kind {
    kLost,      // without RDMA
    kBack,      // over RDMA again
    kPortLost,  // over RDMA, but not over all ports
    kPortBack,  // over all of them again
  };
  struct News {
    Kind kind = Kind::kLost;
    std::string reason;
    std::vector<std::string> peers;  // worker ids
  };
  std::vector<News> TakeNews();

  // "verbs", "verbs, but not with worker-c, worker-d"; "" where it is with nobody, or nothing has been heard yet.
  std::string Summary() const;

  struct Counts {
    int rdma = 0, without = 0;  // peers now
    uint64_t lost = 0;          // times that a peer was without RDMA from then on
    uint64_t ports_lost = 0;    // likewise, without one of several ports
  };
  Counts counts() const;

 private:
  struct Way {
    bool rdma = true;
    bool ports_missing = false;
    std::set<std::pair<Kind, std::string>> told;
  };

  void Tell(Rank peer, Kind kind, const std::string& reason) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  std::vector<std::string> ids_;  // by rank
  mutable Mutex mu_;
  std::map<Rank, Way> ways_ ABSL_GUARDED_BY(mu_);
  std::vector<News> news_ ABSL_GUARDED_BY(mu_);
  uint64_t lost_ ABSL_GUARDED_BY(mu_) = 0, ports_lost_ ABSL_GUARDED_BY(mu_) = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_JOB_PAIR_WAYS_H_
