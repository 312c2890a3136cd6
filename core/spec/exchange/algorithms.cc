// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange/algorithms.h"

#include <algorithm>

namespace gg {
namespace {

std::vector<Algorithm> MakeAlgorithms() {
  using enum Algorithm::Maturity;
  using enum Algorithm::Sends;
  using enum Algorithm::Waits;
  using Peers = Algorithm::Peers;
  constexpr bool kNot = true;
  const FieldUse collective = {{"encoding", "collective", "collective_seconds"}};
  const FieldUse pairwise = {
      {"encoding", "payload", "average_every", "norm_limit", "quarantine_after"}};
  // Not for layerwise methods: new shares take a view, which would abort their open collectives.
  const FieldUse shares = {{"adaptive_deadline"}};
  const FieldUse graph = {{"graph_file"}, {{"schedule", "graph"}}};
  const FieldUse rotation = {{"rotate"}, {{"schedule", "random", kNot}}};
  const FieldUse outer = {{"outer_learning_rate", "outer_momentum"},
                          {{"outer_optimizer", "none", kNot}}};
  // clang-format off
  std::vector<Algorithm> rows = {
      {.name = "gossip-grad", .maturity = kRecommended, .peers = Peers::kOne, .waits = kForPartners,
       .sends = kAnyPayload, .default_period = 1, .fragments = Algorithm::Fragments::kOnePerExchange,
       .reads = {pairwise, shares, graph, rotation, outer,
                 {{"schedule", "overlap", "bucket_bytes", "fragments", "outer_optimizer", "tune"}},
                 {{"topology", "collective", "collective_seconds"}, {{"schedule", "hierarchical"}}},
                 {{"period", "partners"},
                  {{"payload", "gradients", kNot}, {"schedule", "hierarchical", kNot}}},
                 {{"max_loss_gap"}, {{"tune", "auto"}}}}},
      {.name = "allreduce", .maturity = kRecommended, .sends = kGradients, .may_code = true,
       .reads = {collective, shares}},
      {.name = "allreduce-layerwise", .maturity = kBaseline, .sends = kGradients, .layerwise = true,
       .reads = {collective, {{"bucket_bytes"}}},
       .not_for_scripts =
           "it sends layers during back-propagation, and a script hands over all gradients at once",
       .scripts_use = "allreduce"},
      {.name = "reduce-scatter", .maturity = kBaseline, .sends = kGradients, .layerwise = true,
       .shards_optimizer = true, .reads = {collective, {{"bucket_bytes"}}},
       .not_for_scripts = "it updates slices of the weights, and optimizer.step() updates them all",
       .scripts_use = "allreduce"},
      {.name = "hybrid", .sends = kGradients, .layerwise = true, .splits_layers = true,
       .reads = {collective, {{"bucket_bytes", "group_size"}}},
       .not_for_scripts = "it splits layers of the built-in engine, and a script computes its own",
       .scripts_use = "allreduce"},
      {.name = "periodic-average", .maturity = kBaseline, .sends = kWholeState,
       .default_period = Algorithm::kLog2Period, .reads = {collective, shares, {{"period"}}},
       .not_for_scripts = "it averages the momentum, which stays in the script's optimizer",
       .scripts_use = "local-sgd"},
      {.name = "local-sgd", .maturity = kRecommended, .sends = kWeightsOrMomentum,
       .default_period = 8, .fragments = Algorithm::Fragments::kAllPerPeriod,
       .reads = {collective, shares, outer, {{"overlap"}, {{"fragments", "1", kNot}}},
                 {{"payload", "period", "fragments", "local_from_epoch", "outer_optimizer"}}}},
      {.name = "cocod", .default_period = 5,
       .reads = {collective, {{"period", "proportional_batches"}},
                 {{"adaptive_deadline"}, {{"proportional_batches", "false"}}}}},
      {.name = "sign-mean", .maturity = kRecommended, .waits = kForPartners,
       .fragments = Algorithm::Fragments::kOnePerStep, .sends_signs = true,
       .reads = {shares,
                 {{"fragments", "collective_seconds", "norm_limit", "quarantine_after", "tune"}},
                 {{"max_loss_gap"}, {{"tune", "auto"}}}}},
      {.name = "d-psgd", .maturity = kBaseline, .peers = Peers::kNeighbours, .waits = kForPartners,
       .reads = {pairwise, shares, {{"bucket_bytes"}}}},
      {.name = "ad-psgd", .peers = Peers::kOne, .waits = kNever,
       .reads = {pairwise, {{"staleness_bound"}}}},
      {.name = "sgp", .maturity = kBaseline, .peers = Peers::kOne, .waits = kForPartners,
       .push_sum = true,
       .reads = {pairwise, shares, graph, rotation, {{"schedule", "overlap"}},
                 {{"staleness_bound"}, {{"overlap", "step"}}}}},
      {.name = "gosgd", .peers = Peers::kOne, .waits = kNever,
       .reads = {pairwise, {{"push_probability", "staleness_bound"}}}},
      {.name = "easgd", .peers = Peers::kOne, .waits = kForAllIfSynchronous, .default_period = 4,
       .has_centre = true,
       .reads = {{{"encoding", "payload", "average_every", "period", "elastic_beta", "asynchronous"}},
                 {{"adaptive_deadline", "collective", "collective_seconds"}, {{"asynchronous", "false"}}},
                 {{"staleness_bound", "norm_limit", "quarantine_after"}, {{"asynchronous", "true"}}}}},
      {.name = "none", .maturity = kBaseline, .peers = Peers::kNone, .waits = kNever,
       .reads = {FieldUse{{"average_every"}}}},
  };
  // clang-format on
  for (Algorithm& row : rows) row.reads.push_back({{"topk_share"}, {{"encoding", "topk"}}});
  return rows;
}

}  // namespace

const FieldUse* Algorithm::UseOf(absl::string_view field) const {
  const auto use = std::ranges::find_if(
      reads, [&](const FieldUse& one) { return std::ranges::count(one.fields, field) > 0; });
  return use == reads.end() ? nullptr : &*use;
}

const std::vector<Algorithm>& Algorithms() {
  static const auto& rows = *new std::vector<Algorithm>(MakeAlgorithms());
  return rows;
}

std::vector<absl::string_view> AlgorithmNames() {
  std::vector<absl::string_view> names;
  for (const Algorithm& row : Algorithms()) names.push_back(row.name);
  return names;
}

const Algorithm& AlgorithmOf(absl::string_view name) {
  static const auto& unknown = *new Algorithm();
  const auto row = std::ranges::find(Algorithms(), name, &Algorithm::name);
  return row == Algorithms().end() ? unknown : *row;
}

}  // namespace gg
