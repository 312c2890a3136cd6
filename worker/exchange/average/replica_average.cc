// SPDX-License-Identifier: Apache-2.0
#include "worker/exchange/average/replica_average.h"

#include <cmath>
#include <vector>

#include "core/status.h"
#include "worker/exchange/average/mean_check.h"
#include "worker/exchange/average/piecewise_mean.h"
#include "worker/exchange/collective_numbers.h"
#include "worker/exchange/messaging/traffic.h"

namespace gg {

std::vector<Flat> ReplicaParts(ParamArena& arena, bool with_outer_state) {
  std::vector<Flat> parts = {arena.weights()};
  for (int i = 0; i < arena.state_count(); ++i) parts.push_back(arena.state(i));
  parts.push_back(arena.buffers());
  if (with_outer_state && arena.has_outer_state()) {
    parts.insert(parts.end(), {arena.slow_weights(), arena.outer_momentum()});
  }
  return parts;
}

absl::StatusOr<Flat> ReplicaAverage::Load(BlockingMean& mean, const std::vector<Flat>& live,
                                          std::optional<double> share) {
  size_t count = share ? 1 : 0;
  for (const Flat part : live) count += part.size();
  GG_ASSIGN_OR_RETURN(const Flat values, mean.Prepare(*context_.device, *context_.group, count));
  size_t at = 0;
  for (const Flat part : live) {
    // The memory is zero: what is added to it is a copy, times the weight.
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, static_cast<float>(context_.weight),
                                              part, 1, values.subspan(at, part.size())));
    at += part.size();
  }
  const float a = static_cast<float>(share.value_or(1));
  if (share) {
    const Flat weights = values.subspan(0, context_.arena->size());
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, 0, weights, a, weights));
  }
  GG_RETURN_IF_ERROR(context_.stream->Synchronize());
  // Weighted as all of it. Only now: the device has been writing there.
  if (share) values[at] = a * static_cast<float>(context_.weight);
  return values;
}

absl::StatusOr<double> ReplicaAverage::Store(const std::vector<Flat>& live, Flat average,
                                             bool shared) {
  if (shared) {
    // Both are divided by the number of workers. No share at all: not finite, and refused below.
    const float scale = 1.0f / average.back();
    const Flat sum = average.subspan(0, context_.arena->size());
    GG_RETURN_IF_ERROR(context_.device->Axpby(*context_.stream, 0, sum, scale, sum));
    GG_RETURN_IF_ERROR(context_.stream->Synchronize());
  }
  GG_RETURN_IF_ERROR(
      CheckMean(context_, average, std::vector<ConstFlat>(live.begin(), live.end()), "replicas"));
  const Flat weights = context_.arena->weights();
  GG_ASSIGN_OR_RETURN(const double squared,
                      context_.device->SquaredDistance(*context_.stream, weights,
                                                       average.subspan(0, weights.size())));
  size_t at = 0;
  for (const Flat part : live) {
    GG_RETURN_IF_ERROR(
        context_.device->Copy(*context_.stream, average.subspan(at, part.size()), part));
    at += part.size();
  }
  GG_RETURN_IF_ERROR(context_.stream->Synchronize());
  return std::sqrt(squared);
}

absl::StatusOr<double> ReplicaAverage::Average(BlockingMean& mean, uint64_t steps_done,
                                               absl::Time deadline, std::optional<double> share,
                                               When when, WaitWhile wait,
                                               BlockingMean::Outcome& outcome) {
  if (context_.size == 1) return 0.0;
  const uint64_t first = when == When::kOpening
                             ? kOpeningAverage
                             : (when == When::kClosing ? kFirstClosing : 0) +
                                   steps_done * kCollectivesPerStep + kFirstReplicaAverage;
  number_ = first == first_ ? number_ + 1 : first;
  first_ = first;
  const absl::StatusOr<double> distance = [&]() -> absl::StatusOr<double> {
    const std::vector<Flat> live = ReplicaParts(*context_.arena, when == When::kOpening);
    if (AveragesInPieces(*context_.device, *context_.arena)) {
      const PiecewiseMean pieces{.mean = mean,
                                 .device = *context_.device,
                                 .group = *context_.group,
                                 .clock = *context_.clock,
                                 .number = number_,
                                 .timeout = deadline - context_.clock->Now(),
                                 .wait = wait,
                                 .weight = context_.weight,
                                 .share = share};
      return pieces.Run(live, outcome);
    }
    GG_ASSIGN_OR_RETURN(const Flat values, Load(mean, live, share));
    outcome = mean.Run(*context_.clock, number_, deadline, wait);
    GG_RETURN_IF_ERROR(outcome.status);
    return Store(live, values, share.has_value());
  }();
  if (when != When::kTraining) mean.Release();
  GG_RETURN_IF_ERROR(Annotate(distance.status(), "average over the replicas"));
  return *distance;
}

absl::StatusOr<double> ReplicaAverage::Run(uint64_t steps_done, absl::Time deadline,
                                           std::optional<double> share, When when) {
  BlockingMean::Outcome outcome;
  periodic_.Release();
  return Average(mean_, steps_done, deadline, share, when, WaitWhile::kAnyTransfer, outcome);
}

bool ReplicaAverage::Due(uint64_t steps_done) const {
  const int64_t every = context_.spec.average_every;
  const uint64_t before = outer_.enabled() ? context_.steps_before : 0;
  return context_.size > 1 && every > 0 && (before + steps_done) % every == 0;
}

absl::Status ReplicaAverage::RunPeriodic(uint64_t steps_done, PartnerWatch& watch,
                                         ExchangeStats& stats, std::optional<double> share) {
  // Also without an average: the next step would else be of several periods, and overshoot.
  const auto outer_step = [this] { return outer_.Step({.count = context_.arena->size()}); };
  if (watch.AnyAside(steps_done - 1)) {
    watch.AverageLeftOut();
    return outer_step();
  }
  const absl::Time start = context_.clock->Now();
  const absl::Time deadline = start + absl::Seconds(context_.spec.deadline_seconds);
  BlockingMean::Outcome outcome;
  mean_.Release();
  const absl::Status status = Average(periodic_, steps_done, deadline, share, When::kTraining,
                                      WaitWhile::kOwnCollective, outcome)
                                  .status();
  const CollectiveTraffic& traffic = outcome.traffic;
  stats.waited += context_.clock->Now() - start;
  stats.messages_sent += traffic.messages_sent;
  stats.bytes_sent += traffic.bytes_sent;
  const Rank right = (context_.rank + 1) % context_.size;
  const Rank left = (context_.rank + context_.size - 1) % context_.size;
  CountTraffic(context_, "sent", right, traffic.messages_sent, traffic.bytes_sent);
  CountTraffic(context_, "received", left, traffic.messages_received, traffic.bytes_received);
  GG_RETURN_IF_ERROR(aborted());
  const Rank missing = periodic_.aborted().ok() ? outcome.missing : -1;
  if (!status.ok()) watch.AverageFailed(missing, steps_done - 1, status);
  return outer_step();
}

}  // namespace gg
