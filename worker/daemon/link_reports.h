// SPDX-License-Identifier: Apache-2.0
//
// Tells the coordinator about this worker's longest link and its measured site: as notes in each
// Progress (proto/codec/link_notes.h), and as an event when it finds another limit.
// Thread-safety: thread-safe. No call blocks.
#ifndef GOSSIPGRAD_WORKER_DAEMON_LINK_REPORTS_H_
#define GOSSIPGRAD_WORKER_DAEMON_LINK_REPORTS_H_

#include <optional>
#include <set>
#include <string>

#include "absl/time/time.h"
#include "core/sync.h"
#include "gossipgrad/v1/worker_control.pb.h"
#include "worker/transport/grpc/path_meter.h"

namespace gg {

class LinkReports {
 public:
  // Forgets the last job.
  void Begin(const gossipgrad::v1::Assign& assign);
  void OnPath(const std::string& worker_id, const PathReport& report);
  // Ignores a name that could not be a topology label.
  void OnSite(const std::string& site);

  // Adds the notes, and returns the incident that is due, if any.
  std::optional<gossipgrad::v1::WorkerMessage> AddTo(gossipgrad::v1::Progress& progress);

 private:
  struct OfJob {
    bool makes_events = false;
    std::string transport;  // Without notes.
    std::string site;
    std::string peer;  // Empty: no long link is known.
    PathReport path;
    absl::Time measured = absl::InfinitePast();
    std::set<PathLimit> told;
  };

  Mutex mu_;
  OfJob job_ ABSL_GUARDED_BY(mu_);
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DAEMON_LINK_REPORTS_H_
