// SPDX-License-Identifier: Apache-2.0
#include "coordinator/state/tuning/price.h"

#include <algorithm>
#include <cmath>

#include "core/spec/exchange/plan.h"

namespace gg {
namespace {

// Drift: how far the replicas are apart, where 1 is a dozen of them with one overlapped partner.
constexpr double kDriftPerWorker = 0.09;
constexpr double kWorkersWithoutDrift = 1.5;
constexpr double kDriftPerPartner = 0.32;  // factor of each but the first
constexpr double kDriftIfFresh = 0.6;      // the message holds this step's update
// The two help together: momentum gains little beside weights that are a step old.
constexpr double kDriftWithFreshMomentum = 0.35, kDriftWithLateMomentum = 0.82;
constexpr double kDriftOfInt8Momentum = 1.1;
constexpr double kIntervalExponent = 0.84;  // of the steps between two exchanges of a weight
constexpr double kSignDriftPerWorker = 0.022, kSignIntervalExponent = 1.3;  // of sign-mean

constexpr double kDriftExponent = 2.0 / 3;
// The length of the runs that these are from. Four times as long a run pays half.
constexpr double kFittedSteps = 300;
// The loss falls by so many nats when a run gets e times as long.
constexpr double kNatsPerLogSteps = 0.24;

double MomentumFactor(const ExchangeSpec& exchange, const ExchangePlan& plan) {
  if (plan.payload != Payload::kWeightsAndMomentum) return 1;
  return (plan.fresh_workers > 0 ? kDriftWithFreshMomentum : kDriftWithLateMomentum) *
         (exchange.encoding == "int8" ? kDriftOfInt8Momentum : 1);
}

}  // namespace

double StepsToLoss(const ExchangeSpec& exchange, int workers, double total_steps) {
  const ExchangePlan plan = PlanOf(exchange, workers);
  const double interval = static_cast<double>(plan.fragments) * plan.steps_per_exchange;
  const bool fresh = !plan.streams && plan.overlap != OverlapMode::kStep;
  const double drift =
      plan.algorithm->sends_signs
          ? kSignDriftPerWorker * (workers - 1) * std::pow(interval, kSignIntervalExponent)
          : kDriftPerWorker * (workers - kWorkersWithoutDrift) *
                std::pow(kDriftPerPartner, plan.partners - 1) * (fresh ? kDriftIfFresh : 1) *
                MomentumFactor(exchange, plan) * std::pow(interval, kIntervalExponent);
  const double more = std::pow(1 + drift, kDriftExponent) - 1;
  return 1 + more * std::sqrt(kFittedSteps / std::max(kFittedSteps, total_steps));
}

double LossGap(double steps_to_loss) {
  return kNatsPerLogSteps * std::log(steps_to_loss);
}

}  // namespace gg
