// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange/plan.h"

#include <algorithm>
#include <bit>

#include "core/spec/exchange/signs.h"
#include "core/spec/exchange_use.h"
#include "core/spec/validate.h"
#include "core/status.h"

namespace gg {
namespace {

int64_t PeriodOf(const ExchangeSpec& exchange, const Algorithm& row, int64_t workers) {
  if (exchange.period > 0 && IsUsed(exchange, "spec.exchange.period")) return exchange.period;
  if (row.default_period != Algorithm::kLog2Period) return row.default_period;
  return std::max<int64_t>(1, std::bit_width(static_cast<uint64_t>(workers - 1)));
}

Payload PayloadOf(const ExchangeSpec& exchange, const Algorithm& row) {
  using enum Algorithm::Sends;
  if (row.sends == kGradients || (row.sends == kAnyPayload && exchange.payload == "gradients"))
    return Payload::kGradients;
  const bool momentum =
      row.sends == kWholeState || (row.sends != kWeights && exchange.payload == "weights-momentum");
  return momentum ? Payload::kWeightsAndMomentum : Payload::kWeights;
}

// More partners keep many replicas close (worker/exchange/README.md#partners), but the step waits for them. So
// they are the default only where the tuner can take them back.
int64_t PartnersOf(const ExchangeSpec& exchange, const ExchangePlan& plan, int64_t workers) {
  if (exchange.partners > 0) return exchange.partners;
  if (exchange.tune != "auto" || plan.streams || exchange.outer_optimizer != "none" ||
      IsFixed(exchange, "overlap")) {
    return 1;
  }
  return workers > 32 ? 4 : workers > 8 ? 3 : 1;
}

double ModelsPerExchange(const ExchangePlan& plan, double workers) {
  using enum Algorithm::Peers;
  const Algorithm::Peers peers = plan.algorithm->peers;
  const double parts = plan.payload == Payload::kWeightsAndMomentum ? 2 : 1;
  if (peers == kNone) return 0;
  // An owner's link carries the most: a strip from each other member, and its answer to each.
  if (plan.algorithm->sends_signs)
    return 2 * (workers - 1) / SignOwners(static_cast<int>(workers)) /
           static_cast<double>(plan.fragments);
  if (plan.may_stream)
    return parts * static_cast<double>(plan.partners) / static_cast<double>(plan.fragments);
  if (peers == kOne) return parts;
  return parts * (peers == kNeighbours ? std::min(2.0, workers - 1) : 2 * (workers - 1) / workers);
}

}  // namespace

ExchangePlan PlanOf(const ExchangeSpec& exchange, int64_t workers, uint64_t parameters) {
  using enum Algorithm::Waits;
  const Algorithm& row = AlgorithmOf(exchange.algorithm);
  ExchangePlan plan = {.algorithm = &row,
                       .payload = PayloadOf(exchange, row),
                       .overlap = exchange.overlap == "step"   ? OverlapMode::kStep
                                  : exchange.overlap == "none" ? OverlapMode::kNone
                                                               : OverlapMode::kLayerwise,
                       .period = PeriodOf(exchange, row, workers),
                       .fragments = exchange.fragments};
  plan.has_schedule = row.UseOf("schedule") != nullptr;
  plan.grouped = plan.has_schedule && exchange.schedule == "hierarchical";
  plan.waits_for_all = row.waits == kForAll || plan.grouped ||
                       (row.waits == kForAllIfSynchronous && !exchange.asynchronous);
  plan.asynchronous =
      !plan.waits_for_all && row.waits != kForPartners && row.peers != Algorithm::Peers::kNone;
  plan.identical_replicas = row.sends == Algorithm::Sends::kGradients;
  plan.partner_gradients = plan.payload == Payload::kGradients && !plan.identical_replicas;
  plan.sends_during_backward = row.layerwise;
  if (row.fragments == Algorithm::Fragments::kOnePerExchange) {
    plan.may_stream = !plan.partner_gradients && !plan.grouped;
    const auto least =
        static_cast<int64_t>((parameters + kMaxMessageValues - 1) / kMaxMessageValues);
    const bool is_fresh = plan.may_stream && plan.payload == Payload::kWeightsAndMomentum &&
                          plan.overlap != OverlapMode::kStep && plan.fragments <= 1 &&
                          plan.period == 1;
    // Fresh partners get the model in buckets.
    if (plan.may_stream && !is_fresh) plan.fragments = std::max(plan.fragments, least);
    if (is_fresh) plan.fresh_workers = workers;
    const bool every_step = plan.fragments <= 1 && plan.period == 1;
    // With average_every the outer step follows that average instead (SlowMo).
    plan.outer_step_follows = exchange.outer_optimizer != "none" && exchange.average_every == 0;
    plan.streams = !every_step || plan.outer_step_follows;
    plan.sends_during_backward = every_step && plan.overlap == OverlapMode::kLayerwise;
  }
  if (plan.may_stream) plan.partners = PartnersOf(exchange, plan, workers);
  if (plan.may_stream && exchange.outer_optimizer == "none") {
    plan.mix_steps = static_cast<double>(plan.fragments) * static_cast<double>(plan.period) /
                     static_cast<double>(plan.partners);
  }
  if (row.sends_signs) {
    plan.overlap = OverlapMode::kStep;
    // A mean of all keeps the replicas as close as four partners do.
    plan.mix_steps = static_cast<double>(plan.fragments) / 4;
  }
  plan.steps_per_exchange = row.UseOf("push_probability") != nullptr
                                ? 1 / exchange.push_probability
                                : static_cast<double>(std::max<int64_t>(1, plan.period));
  plan.models_per_exchange = ModelsPerExchange(plan, static_cast<double>(workers));
  return plan;
}

absl::StatusOr<ExchangePlan> ResolveExchange(const JobSpec& spec, const ExchangeTuning& tuning,
                                             int64_t workers, uint64_t parameters) {
  const JobSpec tuned = Tuned(spec, tuning);
  GG_RETURN_IF_ERROR(ToStatus(ValidateExchange(tuned)));
  return PlanOf(tuned.exchange, workers, parameters);
}

double WorkersToMatch(double mix_steps, int64_t workers) {
  constexpr double kMaxDrift = 8;  // workers times mix_steps, beyond which larger steps do harm
  if (mix_steps <= 0) return 1;
  return std::min(std::max(kMaxDrift / mix_steps, 1.0), static_cast<double>(workers));
}

double WorkersToMatch(const ExchangePlan& plan, int64_t workers) {
  if (plan.fresh_workers > 0) return static_cast<double>(plan.fresh_workers);
  const double unmixed = WorkersToMatch(plan.mix_steps, workers);
  if (plan.mix_steps <= 0 || plan.payload != Payload::kWeightsAndMomentum) return unmixed;
  // A partner's first moment may be large where the own second moment is zero. Only a correction
  // keeps the step bounded there.
  return std::min(std::max(unmixed, 2.0), static_cast<double>(workers));
}

bool IsFixed(const ExchangeSpec& exchange, absl::string_view field) {
  return exchange.fixed.contains(std::string(field));
}

bool FixesOnlyPayload(const ExchangeSpec& exchange) {
  return exchange.fixed.count("payload") == exchange.fixed.size();
}

JobSpec Tuned(JobSpec spec, const ExchangeTuning& tuning) {
  ExchangeSpec& exchange = spec.exchange;
  if (!tuning.algorithm.empty()) exchange.algorithm = tuning.algorithm;
  if (!tuning.payload.empty()) exchange.payload = tuning.payload;
  if (!tuning.overlap.empty()) exchange.overlap = tuning.overlap;
  if (!tuning.encoding.empty()) exchange.encoding = tuning.encoding;
  if (tuning.fragments > 0) exchange.fragments = tuning.fragments;
  if (tuning.period > 0) exchange.period = tuning.period;
  if (tuning.partners > 0) exchange.partners = tuning.partners;
  if (spec.train.deterministic && exchange.partners == 0) exchange.partners = 1;
  if (tuning.ring_paused) spec.data.exchange = "none";
  return spec;
}

bool MayShareBySpeed(const JobSpec& spec) {
  const ExchangeSpec& exchange = spec.exchange;
  return exchange.adaptive_deadline && IsUsed(exchange, "spec.exchange.adaptive_deadline") &&
         !spec.train.deterministic && !spec.script.ddp;
}

absl::string_view TuningObstacle(const JobSpec& spec) {
  const ExchangePlan plan = PlanOf(spec.exchange);
  if (plan.algorithm->UseOf("tune") == nullptr) return "with this algorithm";
  if (spec.train.deterministic) return "with spec.train.deterministic";
  if (plan.partner_gradients) return "with payload gradients";
  if (plan.grouped) return "with schedule hierarchical";
  return spec.exchange.outer_optimizer == "none" ? "" : "with an outer optimizer";
}

}  // namespace gg
