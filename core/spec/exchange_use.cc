// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange_use.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/types/span.h"
#include "core/spec/schema.h"

namespace gg {
namespace {

constexpr absl::string_view kAlgorithm = "spec.exchange.algorithm";
constexpr absl::string_view kSection = "spec.exchange.";

using Names = std::vector<absl::string_view>;

// `field` has this value, or with `except` any other.
struct UseCondition {
  absl::string_view field;
  absl::string_view value;
  bool except = false;
};

// These methods read the field while all conditions hold.
struct Use {
  Names algorithms;
  std::vector<UseCondition> conditions = {};
};

struct Entry {
  absl::string_view path;
  std::vector<Use> uses;
};

Names AllBut(const Names& some) {
  Names rest;
  for (const absl::string_view name : FindField(kAlgorithm)->choices) {
    if (std::find(some.begin(), some.end(), name) == some.end()) rest.push_back(name);
  }
  return rest;
}

std::vector<Entry> MakeTable() {
  constexpr absl::string_view kSchedule = "spec.exchange.schedule";
  constexpr absl::string_view kOverlap = "spec.exchange.overlap";
  constexpr absl::string_view kEncoding = "spec.exchange.encoding";
  constexpr absl::string_view kAsynchronous = "spec.exchange.asynchronous";
  constexpr absl::string_view kPayload = "spec.exchange.payload";
  constexpr absl::string_view kFragments = "spec.exchange.fragments";
  constexpr absl::string_view kAdaptive = "spec.exchange.adaptive_deadline";
  constexpr absl::string_view kTune = "spec.exchange.tune";
  constexpr absl::string_view kOuter = "spec.exchange.outer_optimizer";
  const auto by = [](Names algorithms, std::vector<UseCondition> conditions = {}) {
    return Use{std::move(algorithms), std::move(conditions)};
  };
  const auto is = [](absl::string_view field, absl::string_view value) {
    return UseCondition{field, value};
  };
  const auto is_not = [](absl::string_view field, absl::string_view value) {
    return UseCondition{field, value, /*except=*/true};
  };
  const Names gossip = {"gossip-grad"};
  const Names partners = {"gossip-grad", "sgp"};
  const Names streaming = {"gossip-grad", "local-sgd"};
  const Names steady = {"allreduce",        "allreduce-layerwise", "reduce-scatter", "hybrid",
                        "periodic-average", "local-sgd",           "cocod"};
  // Of those with partners, sgp is refused (exchange_rules.h).
  const Use grouped = by(gossip, {is(kSchedule, "hierarchical")});
  const std::vector<Use> collectives = {by(steady), by({"easgd"}, {is(kAsynchronous, "false")}),
                                        grouped};
  const std::vector<Use> guarded = {by({"gossip-grad", "d-psgd", "sgp", "gosgd", "ad-psgd"}),
                                    by({"easgd"}, {is(kAsynchronous, "true")})};
  const Use outer = by(streaming, {is_not(kOuter, "none")});
  return {
      {kSchedule, {by(partners)}},
      {"spec.exchange.graph_file", {by(partners, {is(kSchedule, "graph")})}},
      {"spec.exchange.topology", {grouped}},
      // A pairing at random has no positions to rotate.
      {"spec.exchange.rotate", {by(partners, {is_not(kSchedule, "random")})}},
      {kPayload,
       {by(AllBut({"allreduce", "allreduce-layerwise", "reduce-scatter", "hybrid",
                   "periodic-average", "cocod", "none"}))}},
      {kOverlap, {by(partners), by({"local-sgd"}, {is_not(kFragments, "1")})}},
      {"spec.exchange.average_every", {by(AllBut(steady))}},
      {kAdaptive, {by(gossip)}},
      {"spec.exchange.bucket_bytes",
       {by({"gossip-grad", "allreduce-layerwise", "reduce-scatter", "hybrid", "d-psgd"})}},
      {"spec.exchange.group_size", {by({"hybrid"})}},
      {"spec.exchange.period",
       {by({"periodic-average", "local-sgd", "cocod", "easgd"}),
        by(gossip, {is_not(kPayload, "gradients"), is_not(kSchedule, "hierarchical")})}},
      {kFragments, {by(streaming)}},
      {"spec.exchange.local_from_epoch", {by({"local-sgd"})}},
      {kOuter, {by(streaming)}},
      {"spec.exchange.outer_learning_rate", {outer}},
      {"spec.exchange.outer_momentum", {outer}},
      {"spec.exchange.collective", collectives},
      {"spec.exchange.collective_seconds", collectives},
      {kEncoding, {by(AllBut({"none"}))}},
      {"spec.exchange.topk_share", {by(AllBut({}), {is(kEncoding, "topk")})}},
      {kTune, {by(gossip)}},
      {"spec.exchange.tune_except", {by(gossip, {is(kTune, "auto")})}},
      {"spec.exchange.push_probability", {by({"gosgd"})}},
      {"spec.exchange.elastic_beta", {by({"easgd"})}},
      {kAsynchronous, {by({"easgd"})}},
      {"spec.exchange.staleness_bound",
       {by({"gosgd", "ad-psgd"}), by({"sgp"}, {is(kOverlap, "step")}),
        by({"easgd"}, {is(kAsynchronous, "true")}), by(gossip, {is(kAdaptive, "true")})}},
      {"spec.exchange.norm_limit", guarded},
      {"spec.exchange.quarantine_after", guarded},
      {"spec.exchange.proportional_batches", {by({"cocod"})}},
  };
}

const std::vector<Entry>& Table() {
  static const auto& table = *new std::vector<Entry>(MakeTable());
  return table;
}

absl::Span<const Use> UsesOf(absl::string_view path) {
  for (const Entry& entry : Table()) {
    if (entry.path == path) return entry.uses;
  }
  return {};
}

std::string List(const Names& names) {
  if (names.size() == 1) return std::string(names[0]);
  return absl::StrCat(absl::StrJoin(names.begin(), names.end() - 1, ", "), " and ", names.back());
}

// Whichever is shorter to read: who reads the field, or who does not.
std::string Readers(const Names& names) {
  const Names others = AllBut(names);
  if (others.empty()) return "";
  return others.size() < names.size() ? absl::StrCat("by all but ", List(others))
                                      : absl::StrCat("by ", List(names));
}

}  // namespace

std::string WhyUnused(const ExchangeSpec& exchange, absl::string_view path) {
  const absl::Span<const Use> uses = UsesOf(path);
  if (uses.empty()) return "";
  JobSpec spec;
  spec.exchange = exchange;
  std::string why = absl::StrCat("with ", exchange.algorithm);
  for (const Use& use : uses) {
    if (std::find(use.algorithms.begin(), use.algorithms.end(), exchange.algorithm) ==
        use.algorithms.end()) {
      continue;
    }
    const auto unmet = std::ranges::find_if(use.conditions, [&](const UseCondition& condition) {
      const std::string value = ValueToText(GetField(*FindField(condition.field), spec));
      return (value == condition.value) == condition.except;
    });
    if (unmet == use.conditions.end()) return "";
    absl::StrAppend(&why, unmet->except ? " while " : " unless ", unmet->field, " is ",
                    unmet->value);
  }
  return why;
}

std::string UseSentence(absl::string_view path) {
  std::vector<std::string> parts;
  for (const Use& use : UsesOf(path)) {
    std::string part = Readers(use.algorithms);
    absl::string_view joint = part.empty() ? "with `" : " with `";
    for (const UseCondition& condition : use.conditions) {
      absl::StrAppend(&part, joint, condition.field.substr(kSection.size()),
                      condition.except ? "` other than " : "` ", condition.value);
      joint = " and `";
    }
    parts.push_back(std::move(part));
  }
  return parts.empty() ? "" : absl::StrCat("Used ", absl::StrJoin(parts, ", "), ".");
}

std::vector<absl::string_view> FieldsOfSomeMethods() {
  std::vector<absl::string_view> paths;
  for (const Entry& entry : Table()) paths.push_back(entry.path);
  return paths;
}

}  // namespace gg
