// SPDX-License-Identifier: Apache-2.0
//
// What the methods that need every worker have in common: their averages, the closing one, and how
// long they wait.
//
// Thread-safety: as ExchangeStrategy.
#ifndef GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_NEEDS_ALL_H_
#define GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_NEEDS_ALL_H_

#include <cmath>
#include <memory>
#include <utility>

#include "core/status.h"
#include "worker/exchange/average/averager.h"
#include "worker/exchange/average/mean_check.h"
#include "worker/exchange/average/mean_distance.h"
#include "worker/exchange/average/replica_average.h"
#include "worker/exchange/exchange.h"

namespace gg {

class NeedsAll : public ExchangeStrategy {
 public:
  explicit NeedsAll(ExchangeContext context) : context_(std::move(context)), average_(context_) {}

  absl::Status BeginStep(uint64_t step) override {
    step_ = step;
    return average_.aborted();
  }
  absl::StatusOr<ExchangeStats> Settle() override {
    GG_RETURN_IF_ERROR(average_.aborted());
    return std::exchange(stats_, ExchangeStats());
  }
  absl::StatusOr<double> AverageReplicas(absl::Time deadline) override {
    return average_.Run(steps_done_, deadline);
  }
  void Abort(absl::Status why) override {
    average_.Abort(why);
    averager_->Abort(std::move(why));
  }

 protected:
  // By when every worker has to have answered.
  absl::Time Deadline() const {
    return context_.clock->Now() + absl::Seconds(context_.spec.collective_seconds);
  }

  // Tells how far `own`, our model before an average, is from what all meet in. Of a fragment,
  // which is this `share` of the model, the distance is scaled up to the whole.
  absl::Status ReportDistance(ConstFlat own, ConstFlat mean, double share = 1) {
    GG_ASSIGN_OR_RETURN(const double squared,
                        context_.device->SquaredDistance(*context_.stream, own, mean));
    stats_.partner_distance = std::sqrt(SquaredBetweenModels(squared / share, context_.size));
    context_.metrics->Set(GaugeId::kGossipPartnerDistance, stats_.partner_distance);
    return absl::OkStatus();
  }

  ExchangeContext context_;
  ReplicaAverage average_;
  std::unique_ptr<Averager> averager_;  // made by the method before its first step
  uint64_t step_ = 0;
  uint64_t steps_done_ = 0;
  ExchangeStats stats_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_EXCHANGE_AVERAGE_NEEDS_ALL_H_
