// SPDX-License-Identifier: Apache-2.0
//
// What comes before the first step in a view that a running job goes on in: the replicas become what their method begins with. Where
// it begins with equal ones, or a member was interrupted in a step, that is the exact average of the replicas that have the model, each
// weighted by its batches, and newcomers get it as all do. Else everybody begins with its own at once, and a newcomer gets a copy of
// that of one member. So does a member whose own is of no use any more. In a large view, and with extra state, joining workers pass their copy on.
// Where members have trained apart from each other there is an average first, too, in which each
// replica counts by what its group has read since (Standing::SamplesSinceParting).
// Thread-safety: thread-compatible, except Abort.
#ifndef GOSSIPGRAD_WORKER_ELASTIC_VIEW_ENTRY_H_
#define GOSSIPGRAD_WORKER_ELASTIC_VIEW_ENTRY_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "core/ids.h"
#include "worker/elastic/model_handover.h"
#include "worker/elastic/standing.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/exchange.h"

namespace gg {

// A workload's state outside the arena, as opaque bytes (at most kMaxExtraStateBytes). It is never
// averaged: every joining worker gets that of one member. All workers of a view set both functions,
// or all set neither. ViewEntry::Run calls them and returns their errors.
struct ExtraState {
  // On a member that serves a joining worker, once, before its arena changes. The joining worker
  // waits for it as long as spec.collective_seconds and `get_timeout` together.
  std::function<absl::StatusOr<std::shared_ptr<SpillFile>>(bool with_weights)> get;
  // On a joining worker, once, after its arena is filled.
  std::function<absl::Status(const SpillFile&)> set;
  // It must be equal on all members. Where a step was broken off, or they have trained apart, all
  // take that of the first member as if they were joining.
  bool replicated = false;
  // How a joining worker gets the weights and buffers, unless it is by an average.
  enum class Weights { kFromArena, kInState, kHasThem };
  Weights weights = Weights::kFromArena;
  absl::Duration get_timeout = {};
  std::vector<std::string> spill_directories = {};
};

// Must live as long as the view: a member does not wait for what it hands over to arrive.
class ViewEntry {
 public:
  // Of `context` are used: spec, device, stream, arena, group, size (above 1), rank, clock, metrics. `standing`: the muster's.
  ViewEntry(ExchangeContext context, const Standing& standing, ExtraState extra = {});

  // Once. After an error a member has its replica or the average, and a joining worker has no model.
  // kUnavailable and kDeadlineExceeded name who is missing; or the status of Abort.
  absl::Status Run();
  // After Run(), where members had trained apart: how far this replica was from what all have now; else negative.
  double merged_distance() const { return merged_distance_; }
  // From any thread; the first reason counts.
  void Abort(const absl::Status& why);

 private:
  ExchangeContext context_;
  const ExtraState extra_;
  const bool average_first_;
  std::optional<double> share_;  // of this replica in an average of some that were trained apart
  double merged_distance_ = -1;
  Rank source_ = -1;          // who serves this worker, if it joins
  int hops_ = 1;              // from a member to this worker
  std::vector<Rank> served_;  // the joining workers that this one serves
  const bool joining_;
  ReplicaAverage average_;
  ModelOffer offer_;
  ModelFetch fetch_;
};

// How much the replica of `rank` counts in that average, relative to a mean of 1.
double WeightInView(const Standing& standing, Rank rank);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_ELASTIC_VIEW_ENTRY_H_
