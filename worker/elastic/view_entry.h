// SPDX-License-Identifier: Apache-2.0
//
// What comes before the first step in a view that a running job goes on in: the replicas become what their method begins with. Where
// it begins with equal ones, or a member was interrupted in a step, that is the exact average of the replicas that have the model, each
// weighted by its batches, and newcomers get it as all do. Else everybody begins with its own at once, and a newcomer gets a copy of
// that of one member. So does a member whose own is of no use any more. Where members have trained apart from each other there is an
// average first, too, in which each replica counts by what its group has read since (Standing::SamplesSinceParting).
// Thread-safety: thread-compatible, except Abort.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_VIEW_ENTRY_H_
#define GOSSIPGRAD_WORKER_ELASTIC_VIEW_ENTRY_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "core/ids.h"
#include "worker/elastic/model_handover.h"
#include "worker/elastic/standing.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/exchange.h"

namespace gg {

class ViewEntry {
 public:
  // Of `context` are used: spec, device, stream, arena, group, size (above 1), rank, clock, metrics. `standing`: the muster's.
  ViewEntry(ExchangeContext context, const Standing& standing);

  // Once. An error leaves the replica as it was. kUnavailable and kDeadlineExceeded name who is missing; or the status of Abort.
  absl::Status Run();
  // After Run(), where members had trained apart: how far this replica was from what all have now; else negative.
  double merged_distance() const { return merged_distance_; }
  // From any thread; the first reason counts.
  void Abort(const absl::Status& why);

 private:
  ExchangeContext context_;
  const bool average_first_;
  std::optional<double> share_;  // of this replica in an average of some that were trained apart
  double merged_distance_ = -1;
  std::vector<Rank> members_, newcomers_;  // those that have the model, and those that have not
  ReplicaAverage average_;
  ModelOffer offer_;
  ModelFetch fetch_;
};

// How much the replica of `rank` counts in that average, relative to a mean of 1.
double WeightInView(const Standing& standing, Rank rank);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_VIEW_ENTRY_H_
