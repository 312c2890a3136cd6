// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "core/schedule/schedule.h"
#include "core/spec/averages.h"
#include "core/spec/exchange/coded.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/validate.h"
#include "core/status.h"
#include "worker/exchange/algorithms/ad_psgd.h"
#include "worker/exchange/algorithms/allreduce.h"
#include "worker/exchange/algorithms/cocod.h"
#include "worker/exchange/algorithms/d_psgd.h"
#include "worker/exchange/algorithms/easgd.h"
#include "worker/exchange/algorithms/fresh_gossip.h"
#include "worker/exchange/algorithms/gosgd.h"
#include "worker/exchange/algorithms/gossip_grad.h"
#include "worker/exchange/algorithms/grouped.h"
#include "worker/exchange/algorithms/local_sgd.h"
#include "worker/exchange/algorithms/none.h"
#include "worker/exchange/algorithms/periodic_average.h"
#include "worker/exchange/algorithms/reduce_scatter.h"
#include "worker/exchange/algorithms/sgp.h"
#include "worker/exchange/algorithms/sign_mean.h"
#include "worker/exchange/coded/allreduce.h"
#include "worker/exchange/exchange.h"
#include "worker/exchange/messaging/stream_order.h"
#include "worker/exchange/schedule_of.h"

namespace gg {
namespace {

using MadeStrategy = absl::StatusOr<std::unique_ptr<ExchangeStrategy>>;
using OwnedSchedule = std::unique_ptr<PartnerSchedule>;  // null unless the algorithm has one

MadeStrategy MakeGossip(ExchangeContext context, OwnedSchedule schedule) {
  const auto make = context.plan().fresh_workers > 0 ? MakeFreshGossip : MakeGossipGrad;
  return make(std::move(context), std::move(schedule));
}

template <auto kMake, auto... kArguments>
MadeStrategy Unscheduled(ExchangeContext context, OwnedSchedule /*schedule*/) {
  return kMake(std::move(context), kArguments...);
}

struct StrategyFactory {
  absl::string_view name;
  MadeStrategy (*make)(ExchangeContext, OwnedSchedule);
};
constexpr StrategyFactory kFactories[] = {
    {"gossip-grad", MakeGossip},
    {"allreduce", Unscheduled<MakeAllReduce, /*layerwise=*/false>},
    {"allreduce-layerwise", Unscheduled<MakeAllReduce, true>},
    {"reduce-scatter", Unscheduled<MakeReduceScatter>},
    // Where no layer is split; else the workload makes the exchange (worker/hybrid).
    {"hybrid", Unscheduled<MakeAllReduce, true>},
    {"periodic-average", Unscheduled<MakePeriodicAverage>},
    {"local-sgd", Unscheduled<MakeLocalSgd>},
    {"cocod", Unscheduled<MakeCocod>},
    {"sign-mean", Unscheduled<MakeSignMean>},
    {"d-psgd", Unscheduled<MakeDPsgd>},
    {"sgp", MakeSgp},
    {"gosgd", Unscheduled<GoSgd::Create>},
    {"ad-psgd", Unscheduled<AdPsgd::Create>},
    {"easgd", Unscheduled<MakeEasgd>},
    {"none", Unscheduled<MakeNoExchange>},
};

MadeStrategy MakeByName(ExchangeContext context, OwnedSchedule schedule) {
  const StrategyFactory* const factory = std::ranges::find(
      kFactories, absl::string_view(context.spec.algorithm), &StrategyFactory::name);
  if (factory == std::end(kFactories))
    return absl::UnimplementedError(
        absl::StrCat("this worker cannot run ", context.spec.algorithm));
  // Alone, a worker is its own mean.
  if (context.size == 1) return MakeNoExchange(std::move(context));
  if (CodedBits(context.spec.encoding) > 0) return MakeCodedAllReduce(std::move(context));
  return factory->make(std::move(context), std::move(schedule));
}

// Groups have no fresh partners, whose messages leave before a group that differs is healed.
MadeStrategy MakeBetweenGroups(ExchangeContext context, OwnedSchedule schedule) {
  if (context.size == 1) return MakeNoExchange(std::move(context));
  return MakeGossipGrad(std::move(context), std::move(schedule));
}

absl::Status CheckView(const ExchangeContext& context) {
  if (context.size < 1 || context.rank < 0 || context.rank >= context.size) {
    return absl::InvalidArgumentError(
        absl::StrCat("exchange: rank ", context.rank, " is not in 0 .. ", context.size - 1));
  }
  if (context.size == 1) return absl::OkStatus();
  if (context.group == nullptr) {
    return absl::InvalidArgumentError(
        absl::StrCat("exchange: ", context.size, " workers, but no group to reach them through"));
  }
  if (context.group->view().size() != context.size || context.group->self() != context.rank) {
    return absl::InvalidArgumentError(absl::StrCat(
        "exchange: rank ", context.rank, " of ", context.size, ", but the group is rank ",
        context.group->self(), " of ", context.group->view().size()));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<ExchangeStrategy>> MakeExchange(ExchangeContext context) {
  Stream* const own = context.stream;
  Stream* const network = std::exchange(context.network_stream, nullptr);
  if (network != nullptr && network != own) {
    GG_ASSIGN_OR_RETURN(auto exchange, MakeExchange(std::move(context)));
    return BesideNetwork(std::move(exchange), *own, *network);
  }
  GG_RETURN_IF_ERROR(CheckView(context));
  JobSpec job;
  job.exchange = context.spec;
  GG_ASSIGN_OR_RETURN(const ExchangePlan plan, ResolveExchange(job, {}, context.size));
  OwnedSchedule schedule;
  if (plan.has_schedule) {
    GG_ASSIGN_OR_RETURN(schedule,
                        ScheduleOf(context.spec, context.seed, context.size,
                                   context.group == nullptr ? nullptr : &context.group->view()));
  }
  if (context.metrics == nullptr) context.metrics = &NullMetricSink();
  if (plan.grouped && context.size > 1) return MakeGrouped(std::move(context), MakeBetweenGroups);
  return MakeByName(std::move(context), std::move(schedule));
}

std::vector<std::string> ExchangeWarnings(const ExchangeSpec& spec, int size, uint64_t steps) {
  std::vector<std::string> warnings;
  if (size < 2) return warnings;
  for (const FieldError& warning : AveragesThatNeverCome(spec, size, static_cast<int64_t>(steps))) {
    warnings.push_back(ToString(warning));
  }
  if (spec.average_every > 0) return warnings;
  if (PlanOf(spec).partner_gradients) {
    warnings.emplace_back(
        "exchange.payload gradients alone lets the replicas drift apart, and with many workers the "
        "training diverges: set exchange.average_every (for example 100), or use "
        "exchange.payload weights");
  }
  if (AlgorithmOf(spec.algorithm).peers == Algorithm::Peers::kNone) {
    warnings.push_back(
        absl::StrCat("exchange.algorithm none trains ", size,
                     " replicas that never exchange, so their final average is of little use: set "
                     "exchange.average_every, or use exchange.algorithm gossip-grad"));
  }
  return warnings;
}

}  // namespace gg
