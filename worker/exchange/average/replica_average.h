// SPDX-License-Identifier: Apache-2.0
//
// Replaces a replica's weights, optimizer state and buffers by their exact average over all workers, each
// with its weight (ExchangeContext). Works on a copy: when the average fails, the replica keeps its
// own values (but see piecewise_mean.h). Where what a replica counts changes as it trains (`share`, of the weights alone),
// sum a_i x_i / sum a_i takes the place of the mean; all give a share then, or none.
//
// Thread-safety: thread-compatible, except Abort and StopWaiting.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_REPLICA_AVERAGE_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_REPLICA_AVERAGE_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "worker/collective/blocking_mean.h"
#include "worker/exchange/average/outer_optimizer.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/health/partner_watch.h"

namespace gg {

// All that belongs to a replica, and is linear in it: weights, the optimizer's state, buffers and,
// if it has any and `with_outer_state`, that of the outer optimizer.
std::vector<Flat> ReplicaParts(ParamArena& arena, bool with_outer_state = true);

class ReplicaAverage {
 public:
  // Keeps pointers of `context`, which must outlive this.
  explicit ReplicaAverage(const ExchangeContext& context) : context_(context), outer_(context) {}

  // All workers average after the same steps, or the same rounds of a method whose workers keep pace
  // by rounds: `steps_done` is part of the collective's number. kClosing: nothing else is averaged
  // after it, and the number is above those of all rounds. kOpening: once, before the first step of a view;
  // the only one that includes the outer optimizer's state.
  enum class When { kOpening, kTraining, kClosing };

  // On demand. Returns the distance of this replica's weights to the average. kDeadlineExceeded and
  // kUnavailable name the missing rank; DivergedError, kAborted: this replica, or that of another, is not
  // finite (mean_check.h); or the status of Abort.
  absl::StatusOr<double> Run(uint64_t steps_done, absl::Time deadline,
                             std::optional<double> share = std::nullopt,
                             When when = When::kTraining);

  // Whether spec.average_every asks for one now. With an outer optimizer the steps of earlier views count too.
  bool Due(uint64_t steps_done) const;
  // A periodic one, with the exchange's deadline. That it fails is an incident and no error; only
  // Abort is. An outer step follows, from the replica's own weights if there was no average.
  absl::Status RunPeriodic(uint64_t steps_done, PartnerWatch& watch, ExchangeStats& stats,
                           std::optional<double> share = std::nullopt);

  // Of the outer step that follows a periodic average.
  RestingWeights& resting() { return outer_.resting(); }

  // From any thread: ends the average under way and those to come.
  void Abort(const absl::Status& why) {
    mean_.Abort(why);
    periodic_.Abort(why);
  }
  // Likewise for the periodic ones alone, which are then skipped: others may have left the view.
  void StopWaiting() { periodic_.Abort(absl::CancelledError("the view ends")); }
  absl::Status aborted() { return mean_.aborted(); }

 private:
  // As Run; `outcome` is that of the collective.
  absl::StatusOr<double> Average(BlockingMean& mean, uint64_t steps_done, absl::Time deadline,
                                 std::optional<double> share, When when, WaitWhile wait,
                                 BlockingMean::Outcome& outcome);
  // The replica's parts one behind the other, then its share.
  absl::StatusOr<Flat> Load(BlockingMean& mean, const std::vector<Flat>& live,
                            std::optional<double> share);
  absl::StatusOr<double> Store(const std::vector<Flat>& live, Flat average, bool shared);

  const ExchangeContext& context_;
  OuterOptimizer outer_;
  uint64_t first_ = ~uint64_t{0};  // number of the first average after the same step
  uint64_t number_ = 0;            // of the last
  BlockingMean mean_, periodic_;   // only one keeps its memory
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_REPLICA_AVERAGE_H_
