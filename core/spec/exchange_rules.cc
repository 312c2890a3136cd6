// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange_rules.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "core/spec/choices.h"
#include "core/spec/exchange/coded.h"
#include "core/spec/exchange/plan.h"
#include "core/spec/exchange_use.h"
#include "core/spec/optimizer_rules.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"
#include "core/worker_id.h"

namespace gg {
namespace {

// Each step without a message halves the weight of a worker: after so many less than a thousandth is
// left of it.
constexpr int64_t kFarApartSteps = 10;

// From here on, int8 saves as many bytes as fragments do, and costs less accuracy.
constexpr int64_t kManyFragments = 4;

// From here on, gossip of gradients needs exact averages.
constexpr int64_t kDivergingWorkers = 8;
// The fields of the numbers of workers that a job may start with.
constexpr absl::string_view kMin = "spec.workers.min";
constexpr absl::string_view kMax = "spec.workers.max";

// Whether a loop from min to max comes to an end soon; where it does not, another error says why.
bool SizesAreKnown(const WorkersSpec& workers) {
  return FindField(kMin)->range.ContainsWhole(workers.min) &&
         FindField(kMax)->range.ContainsWhole(workers.max) && workers.min <= workers.max;
}

// The least number of workers that the job may start with and that is no power of two.
std::optional<int64_t> NoPowerOfTwo(const WorkersSpec& workers) {
  if (!SizesAreKnown(workers)) return std::nullopt;
  for (int64_t size = workers.min; size <= workers.max; ++size) {
    if ((size & (size - 1)) != 0) return size;
  }
  return std::nullopt;
}

bool IsPrime(int64_t n) {
  for (int64_t divisor = 2; divisor * divisor <= n; ++divisor) {
    if (n % divisor == 0) return false;
  }
  return n > 1;
}

void CheckPayload(const ExchangeSpec& exchange, std::vector<FieldError>& out) {
  if (exchange.payload == "weights" || !IsUsed(exchange, "spec.exchange.payload")) return;
  const Algorithm::Sends sends = AlgorithmOf(exchange.algorithm).sends;
  if (sends == Algorithm::Sends::kWeights) {
    out.push_back(
        {"spec.exchange.payload",
         absl::StrCat(exchange.algorithm, " exchanges models and keeps momentum local, got \"",
                      exchange.payload, "\""),
         "use payload weights, or algorithm gossip-grad"});
  } else if (sends == Algorithm::Sends::kWeightsOrMomentum && exchange.payload == "gradients") {
    out.push_back({"spec.exchange.payload",
                   exchange.algorithm + " averages models, got \"gradients\"",
                   "use payload weights or weights-momentum"});
  }
}

void CheckCoded(const ExchangeSpec& exchange, std::vector<FieldError>& out) {
  if (CodedBits(exchange.encoding) == 0) return;
  if (!AlgorithmOf(exchange.algorithm).may_code) {
    out.push_back(
        {"spec.exchange.encoding",
         absl::StrCat(exchange.encoding, " is only for allreduce, not for ", exchange.algorithm),
         "set spec.exchange.algorithm to allreduce"});
  } else if (exchange.collective != ExchangeSpec().collective) {
    out.push_back({"spec.exchange.collective",
                   absl::StrCat("is not used with encoding ", exchange.encoding), "remove it"});
  }
}

// What topk leaves out is made good by the next message to a partner, and only gradients add up so.
void CheckEncoding(const ExchangeSpec& exchange, std::vector<FieldError>& out) {
  if (exchange.encoding != "topk" || PlanOf(exchange).partner_gradients) return;
  out.push_back({"spec.exchange.encoding",
                 absl::StrCat("topk is for gradients that go to a partner, not for ",
                              exchange.algorithm, " with payload ", exchange.payload),
                 "use algorithm gossip-grad with payload gradients, or encoding int8"});
}

void CheckSchedule(const ExchangeSpec& exchange, std::vector<FieldError>& out) {
  if (const absl::Status name = CheckTopology({{exchange.topology, "x"}}); !name.ok()) {
    out.push_back({"spec.exchange.topology", std::string(name.message()), ""});
  }
  const ExchangePlan plan = PlanOf(exchange);
  if (plan.grouped && plan.algorithm->push_sum) {
    out.push_back({"spec.exchange.schedule",
                   absl::StrCat("hierarchical averages the models within a group, which loses the "
                                "push-sum weights that ",
                                exchange.algorithm, " needs to preserve the mean"),
                   "use schedule exponential, or algorithm gossip-grad for groups"});
  }
  if (plan.has_schedule && exchange.schedule == "graph" && exchange.graph_file.empty()) {
    out.push_back({"spec.exchange.graph_file", "is required for schedule graph",
                   "name the file that lists the partners, or choose another schedule"});
  }
}

void CheckHypercube(const JobSpec& spec, std::vector<FieldError>& out) {
  if (spec.exchange.schedule != "hypercube" || !PlanOf(spec.exchange).has_schedule) return;
  if (const std::optional<int64_t> size = NoPowerOfTwo(spec.workers)) {
    out.push_back(
        {"spec.exchange.schedule",
         absl::StrCat("hypercube needs a power of two of workers, but the job may start with ",
                      *size, " (min ", spec.workers.min, ", max ", spec.workers.max, ")"),
         "use dissemination, or set min and max to the same power of two"});
  }
}

// Nothing pulls replicas together that share only gradients. docs/benchmarks/quality.md#ablations.
bool DivergesWithGradients(const JobSpec& spec) {
  const ExchangePlan plan = PlanOf(spec.exchange);
  return plan.partner_gradients && !plan.grouped && spec.exchange.average_every <= 0 &&
         spec.workers.max >= kDivergingWorkers;
}

void CheckPartnerGradients(const JobSpec& spec, std::vector<FieldError>& out) {
  if (!DivergesWithGradients(spec)) return;
  out.push_back({"spec.exchange.payload",
                 absl::StrCat("gradients alone lets the replicas drift apart, and with ",
                              kDivergingWorkers, " workers or more the training diverges"),
                 "remove it, or set spec.exchange.average_every (for example 8)"});
}

void CheckProportionalBatches(const JobSpec& spec, std::vector<FieldError>& out) {
  constexpr const char* kPath = "spec.exchange.proportional_batches";
  if (!spec.exchange.proportional_batches) return;
  if (!IsUsed(spec.exchange, kPath)) {
    out.push_back(
        {kPath,
         absl::StrCat("only cocod weights workers by batch size, not ", spec.exchange.algorithm),
         "set spec.exchange.algorithm to cocod"});
  }
  if (spec.data.exchange != "none") {
    out.push_back({kPath, "workers with unequal batches cannot use the sample ring",
                   "set spec.data.exchange to none"});
  }
}

// Recursive doubling has no reduce-scatter, halving and doubling has one for powers of two.
void CheckReduceScatter(const JobSpec& spec, std::vector<FieldError>& out) {
  if (!AlgorithmOf(spec.exchange.algorithm).shards_optimizer) return;
  const auto refuse = [&](std::string why) {
    out.push_back({"spec.exchange.collective", std::move(why), "use auto or ring"});
  };
  if (spec.exchange.collective == "recursive-doubling")
    refuse("recursive-doubling does not support reduce-scatter");
  if (spec.exchange.collective != "halving-doubling") return;
  if (const std::optional<int64_t> size = NoPowerOfTwo(spec.workers)) {
    refuse(
        absl::StrCat("halving-doubling supports reduce-scatter only if the number of workers is a "
                     "power of two, but the job may start with ",
                     *size));
  }
}

void CheckHybrid(const JobSpec& spec, std::vector<FieldError>& out) {
  if (!AlgorithmOf(spec.exchange.algorithm).splits_layers) return;
  constexpr const char* kInstead = ", or exchange algorithm allreduce-layerwise";
  if (spec.workers.device == "cuda") {
    out.push_back({"spec.workers.device", "hybrid splits layers only on CPUs, not on cuda",
                   absl::StrCat("use device auto", kInstead)});
  }
  if (spec.train.precision == "bf16" || spec.train.precision == "fp16") {
    out.push_back({"spec.train.precision",
                   absl::StrCat("hybrid splits layers only in fp32, not in ", spec.train.precision),
                   absl::StrCat("use precision fp32", kInstead)});
  }
  const int64_t size = spec.exchange.group_size;
  const WorkersSpec& workers = spec.workers;
  if (size > 0 && SizesAreKnown(workers) && workers.max / size * size < workers.min) {
    out.push_back(
        {"spec.exchange.group_size",
         absl::StrCat(size, " divides no number of workers that the job may start with (min ",
                      workers.min, ", max ", workers.max, ")"),
         "use a divisor, or 0 for the size that sends the fewest bytes"});
  }
}

void CheckFragments(const ExchangeSpec& exchange, std::vector<FieldError>& out) {
  constexpr const char* kPath = "spec.exchange.fragments";
  if (exchange.fragments <= 1) return;
  const auto refuse = [&](std::string why, absl::string_view instead) {
    out.push_back({kPath, std::move(why), absl::StrCat(instead, ", or set fragments to 1")});
  };
  const ExchangePlan plan = PlanOf(exchange);
  if (plan.algorithm->fragments == Algorithm::Fragments::kOnePerExchange) {
    if (exchange.payload == "gradients")
      refuse("only models can travel in fragments, not gradients", "use payload weights");
    if (exchange.schedule == "hierarchical")
      refuse("schedule hierarchical exchanges the whole model in every step",
             "use another schedule");
  }
  if (plan.algorithm->fragments != Algorithm::Fragments::kAllPerPeriod) return;
  if (const int64_t period = plan.period; exchange.fragments > period) {
    out.push_back({kPath,
                   absl::StrCat(exchange.algorithm, " averages at most one fragment per step, so ",
                                exchange.fragments, " do not fit into its period of ", period),
                   absl::StrCat("use at most ", period, ", or raise spec.exchange.period")});
  }
  if (exchange.payload != "weights") {
    refuse(absl::StrCat(exchange.algorithm, " averages only weights in fragments, not ",
                        exchange.payload),
           "use payload weights");
  }
  if (exchange.local_from_epoch > 0) {
    refuse("post-local SGD averages the whole model after every step at first",
           "remove spec.exchange.local_from_epoch");
  }
}

// An error, not a warning: without its outer steps the job would train by another method.
void CheckOuterOptimizer(const ExchangeSpec& exchange, std::vector<FieldError>& out) {
  constexpr const char* kPath = "spec.exchange.outer_optimizer";
  if (exchange.outer_optimizer == "none") return;
  const auto refuse = [&](absl::string_view with, absl::string_view instead) {
    out.push_back({kPath, absl::StrCat("does not work with ", with),
                   absl::StrCat("use ", instead, ", or set outer_optimizer to none")});
  };
  if (!IsUsed(exchange, kPath)) {
    refuse(exchange.algorithm, "algorithm local-sgd or gossip-grad");
    return;
  }
  if (exchange.payload != "weights")
    refuse(absl::StrCat("payload ", exchange.payload), "payload weights");
  if (PlanOf(exchange).grouped) refuse("schedule hierarchical", "another schedule");
}

// Templates set tune whatever the algorithm, and jobs that 0.1.0 printed have adaptive_deadline false.
bool WarnsOfValue(const JobSpec& spec, const Field& field) {
  return field.path != "spec.exchange.tune" && field.path != "spec.exchange.adaptive_deadline" &&
         !HasDefault(spec, field);
}

// Of the exchange's fields, a DDP job reads only the time for which its workers wait for each other.
void WarnOfDdpExchange(const JobSpec& spec, const FieldPaths& written,
                       std::vector<FieldError>& out) {
  for (const Field& field : Fields()) {
    const std::string path(field.path);
    if (!path.starts_with("spec.exchange.") || path == "spec.exchange.collective_seconds") continue;
    if (!written.contains(path) && !WarnsOfValue(spec, field)) continue;
    out.push_back(
        {path, "has no effect with spec.script.ddp",
         "remove it; to keep DDP's all-reduce, set GOSSIPGRAD_DDP=off in spec.script.env"});
  }
}

// What to do about an average that never comes: methods with a period average by that.
FieldError NoAverage(const ExchangeSpec& exchange, FieldError warning) {
  if (IsUsed(exchange, "spec.exchange.period")) {
    warning.message += ", which has averages of its own";
    if (exchange.average_every > 0) warning.suggestion = "set spec.exchange.period instead";
  } else {
    warning.message += ", whose models have the same weights after every step";
  }
  return warning;
}

void WarnOfUnread(const JobSpec& spec, const FieldPaths& written, std::vector<FieldError>& out) {
  const ExchangeSpec& exchange = spec.exchange;
  if (AlgorithmOf(exchange.algorithm).name.empty()) return;
  for (const absl::string_view path : FieldsOfSomeMethods()) {
    // Refused where they are set, which says more.
    if (path == "spec.exchange.proportional_batches" || path == "spec.exchange.outer_optimizer")
      continue;
    const std::string why = WhyUnused(exchange, path);
    if (why.empty()) continue;
    if (!written.contains(std::string(path)) && !WarnsOfValue(spec, *FindField(path))) continue;
    FieldError warning = {std::string(path), absl::StrCat("has no effect ", why), "remove it"};
    if (path == "spec.exchange.average_every") warning = NoAverage(exchange, std::move(warning));
    out.push_back(std::move(warning));
  }
}

void WarnOfPayload(const JobSpec& spec, std::vector<FieldError>& out) {
  const ExchangeSpec& exchange = spec.exchange;
  if (AlgorithmOf(exchange.algorithm).sends != Algorithm::Sends::kAnyPayload ||
      spec.workers.max <= 1)
    return;
  if (exchange.payload == "gradients" && exchange.average_every == 0 &&
      !DivergesWithGradients(spec)) {
    out.push_back({"spec.exchange.payload",
                   "gradients alone lets the replicas drift apart, which can end in divergence",
                   "use weights, or set spec.exchange.average_every (for example 50)"});
  }
  if (exchange.payload == "weights-momentum" && spec.optimizer.momentum == 0 &&
      !HasSecondMoment(spec.optimizer)) {
    out.push_back({"spec.exchange.payload", "with momentum 0 there is no momentum to send",
                   "use weights, which sends the same data"});
  }
}

void WarnOfStreaming(const JobSpec& spec, std::vector<FieldError>& out) {
  const ExchangeSpec& exchange = spec.exchange;
  if (AlgorithmOf(exchange.algorithm).fragments != Algorithm::Fragments::kOnePerExchange) return;
  const auto tuned = [&](absl::string_view name) {
    return IsTunable(spec) && !IsFixed(exchange, name);
  };
  if (exchange.fragments >= kManyFragments && exchange.encoding == "fp32" && !tuned("encoding")) {
    out.push_back(
        {"spec.exchange.fragments",
         absl::StrCat(exchange.fragments, " fragments cost more accuracy than compression does"),
         "set spec.exchange.encoding to int8, which sends a quarter of the bytes, and use fewer "
         "fragments"});
  }
  if (exchange.outer_optimizer != "none" && exchange.period <= 1 && exchange.average_every == 0) {
    out.push_back({"spec.exchange.outer_optimizer",
                   "would follow every step, adding its momentum to the optimizer's, which can end "
                   "in divergence",
                   "set spec.exchange.period (NoLoCo) or spec.exchange.average_every (SlowMo), for "
                   "example to 50"});
  }
  // Another algorithm is chosen only where all of these are free, and a payload only at the start.
  const auto of_gossip = absl::MakeConstSpan(kTunableFields).subspan(1, kTunableFields.size() - 2);
  if (IsTunable(spec) && std::ranges::none_of(of_gossip, tuned)) {
    out.push_back(
        {"spec.exchange.tune",
         absl::StrCat("has nothing left to choose: the job fixes ", absl::StrJoin(of_gossip, ", ")),
         "remove some of them from the job, or set tune to none"});
  }
}

// Where the workers stand is known when they are there; their number may already leave no choice.
void WarnOfGroups(const JobSpec& spec, std::vector<FieldError>& out) {
  const WorkersSpec& workers = spec.workers;
  if (!PlanOf(spec.exchange).grouped) return;
  if (!SizesAreKnown(workers) || workers.min != workers.max || !IsPrime(workers.max)) return;
  out.push_back(
      {"spec.exchange.schedule",
       absl::StrCat(workers.max,
                    " workers can only be one group, in which every step is an all-reduce, or ",
                    workers.max, " groups of one, which meet as in dissemination"),
       "use a number of workers that is not prime, or another schedule"});
}

}  // namespace

std::vector<FieldError> ExchangeConflicts(const ExchangeSpec& exchange) {
  std::vector<FieldError> out;
  for (const auto check : {CheckPayload, CheckCoded, CheckEncoding, CheckSchedule, CheckFragments,
                           CheckOuterOptimizer})
    check(exchange, out);
  return out;
}

std::vector<FieldError> ExchangeErrors(const JobSpec& spec) {
  std::vector<FieldError> out = ExchangeConflicts(spec.exchange);
  for (const auto check : {CheckHypercube, CheckPartnerGradients, CheckProportionalBatches,
                           CheckReduceScatter, CheckHybrid})
    check(spec, out);
  return out;
}

std::vector<FieldError> ExchangeWarnings(const JobSpec& spec, const FieldPaths& written) {
  std::vector<FieldError> out;
  if (spec.script.ddp) {
    WarnOfDdpExchange(spec, written, out);
    return out;
  }
  const ExchangeSpec& exchange = spec.exchange;
  WarnOfPayload(spec, out);
  WarnOfUnread(spec, written, out);
  WarnOfGroups(spec, out);
  WarnOfStreaming(spec, out);
  if (AlgorithmOf(exchange.algorithm).push_sum && exchange.staleness_bound > kFarApartSteps &&
      IsUsed(exchange, "spec.exchange.staleness_bound")) {
    out.push_back(
        {"spec.exchange.staleness_bound",
         absl::StrCat("workers that continue until a message is ", exchange.staleness_bound,
                      " steps late may have replicas that are far apart"),
         absl::StrCat("use at most ", kFarApartSteps)});
  }
  if (exchange.norm_limit > 0 && exchange.norm_limit < 1 &&
      IsUsed(exchange, "spec.exchange.norm_limit")) {
    out.push_back(
        {"spec.exchange.norm_limit",
         "below 1 rejects models with the same norm as the receiver's, so nothing is exchanged",
         "use 3 or more, or 0 for no limit"});
  }
  if (spec.workers.max > 1 && !exchange.final_average &&
      AlgorithmOf(exchange.algorithm).peers == Algorithm::Peers::kNone) {
    out.push_back(
        {"spec.exchange.final_average", "the workers train alone and are never averaged", ""});
  }
  return out;
}

}  // namespace gg
