// SPDX-License-Identifier: Apache-2.0
#include "core/spec/exchange_use.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "core/spec/exchange/algorithms.h"
#include "core/spec/schema.h"

namespace gg {
namespace {

constexpr absl::string_view kSection = "spec.exchange.";

using Names = std::vector<absl::string_view>;

const FieldUse* UseOf(const Algorithm& row, absl::string_view path) {
  return row.UseOf(absl::StripPrefix(path, kSection));
}

bool IsListed(absl::string_view path) {
  return std::ranges::any_of(Algorithms(),
                             [&](const Algorithm& row) { return UseOf(row, path) != nullptr; });
}

std::string List(const Names& names) {
  if (names.size() == 1) return std::string(names[0]);
  return absl::StrCat(absl::StrJoin(names.begin(), names.end() - 1, ", "), " and ", names.back());
}

// Whichever is shorter to read: who reads the field, or who does not.
std::string Readers(const Names& names) {
  Names others = AlgorithmNames();
  for (const absl::string_view name : names) std::erase(others, name);
  if (others.empty()) return "";
  return others.size() < names.size() ? absl::StrCat(" by all but ", List(others))
                                      : absl::StrCat(" by ", List(names));
}

}  // namespace

std::string WhyUnused(const ExchangeSpec& exchange, absl::string_view path) {
  const FieldUse* const use = UseOf(AlgorithmOf(exchange.algorithm), path);
  if (use == nullptr) return IsListed(path) ? absl::StrCat("with ", exchange.algorithm) : "";
  for (const FieldCondition& condition : use->conditions) {
    JobSpec spec;
    spec.exchange = exchange;
    const std::string field = absl::StrCat(kSection, condition.field);
    if ((ValueToText(GetField(*FindField(field), spec)) == condition.value) != condition.negated)
      continue;
    return absl::StrCat("with ", exchange.algorithm, condition.negated ? " while " : " unless ",
                        field, " is ", condition.value);
  }
  return "";
}

std::string UseSentence(absl::string_view path) {
  std::map<std::string, Names> readers;  // by their conditions
  for (const Algorithm& row : Algorithms()) {
    const FieldUse* const use = UseOf(row, path);
    if (use == nullptr) continue;
    std::string text;
    for (const FieldCondition& condition : use->conditions) {
      absl::StrAppend(&text, text.empty() ? " with `" : " and `", condition.field,
                      condition.negated ? "` other than " : "` ", condition.value);
    }
    readers[text].push_back(row.name);
  }
  std::string sentence;
  for (const auto& [conditions, names] : readers)
    absl::StrAppend(&sentence, sentence.empty() ? "Used" : ",", Readers(names), conditions);
  return sentence.empty() ? "" : sentence + ".";
}

std::vector<absl::string_view> FieldsOfSomeMethods() {
  std::vector<absl::string_view> paths;
  for (const Field& field : Fields()) {
    if (IsListed(field.path)) paths.push_back(field.path);
  }
  return paths;
}

}  // namespace gg
