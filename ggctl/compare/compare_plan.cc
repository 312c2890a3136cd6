// SPDX-License-Identifier: Apache-2.0
#include "ggctl/compare/compare_plan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "core/spec/exchange_use.h"
#include "core/spec/schema.h"
#include "core/status.h"

namespace gg {
namespace {

constexpr absl::string_view kAlgorithm = "exchange.algorithm";

// Whether an item may set the field. What every method has to have alike is set by the job, or the results say nothing about
// the methods.
bool IsOfTheMethod(absl::string_view path) {
  if (path == "spec.learning_rate.scaling" || path == "spec.learning_rate.max_scaled") return true;
  if (absl::StartsWith(path, "spec.optimizer.rate_factors")) return false;
  return absl::StartsWith(path, "spec.exchange.") || absl::StartsWith(path, "spec.optimizer.");
}

// Where the table has the field of `assignment`; "" when it has none.
std::string PathOf(const std::string& assignment) {
  JobSpec scratch;
  std::string path;
  ApplyOverride(assignment, &scratch, &path).IgnoreError();
  return path;
}

// What the method does not read is as in any job.
ExchangeSpec AsRead(const ExchangeSpec& exchange) {
  JobSpec spec;
  spec.exchange = exchange;
  for (const absl::string_view path : FieldsOfSomeMethods()) {
    const Field& field = *FindField(path);
    if (!IsUsed(exchange, path)) SetField(field, DefaultValue(field), &spec).IgnoreError();
  }
  if (spec.exchange.tune != "auto") spec.exchange.fixed.clear();
  return spec.exchange;
}

// The parts of `text` between separators that stand outside of brackets.
absl::StatusOr<std::vector<absl::string_view>> SplitList(absl::string_view text, char separator) {
  std::vector<absl::string_view> parts;
  size_t begin = 0;
  int depth = 0;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '[') ++depth;
    if (text[i] == ']' && --depth < 0) break;
    if (text[i] != separator || depth > 0) continue;
    parts.push_back(text.substr(begin, i - begin));
    begin = i + 1;
  }
  if (depth != 0) {
    return absl::InvalidArgumentError(absl::StrCat("--algorithms: the brackets of \"", text,
                                                   "\" do not close; write a list as "
                                                   "[10,20]"));
  }
  parts.push_back(text.substr(begin));
  return parts;
}

absl::StatusOr<CompareItem> ParseItem(absl::string_view text) {
  CompareItem item;
  item.label = std::string(text);
  bool first = true;
  GG_ASSIGN_OR_RETURN(const std::vector<absl::string_view> parts, SplitList(text, ':'));
  for (const absl::string_view part : parts) {
    if (first) {
      GG_ASSIGN_OR_RETURN(const FieldValue name,
                          ParseScalar(*FindField(absl::StrCat("spec.", kAlgorithm)), part));
      item.algorithm = ValueToText(name);
      first = false;
      if (part.empty() || part.find('=') != absl::string_view::npos) {
        return absl::InvalidArgumentError(
            absl::StrCat("--algorithms: \"", text, "\" does not begin with the name of a method"));
      }
      continue;
    }
    const size_t equals = part.find('=');
    if (equals == absl::string_view::npos || equals == 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("--algorithms: expected FIELD=VALUE after each ':' of \"", text,
                       "\", got \"", part, "\""));
    }
    const std::string canonical = CanonicalPath(part.substr(0, equals));
    const absl::string_view path = absl::StripPrefix(canonical, "spec.");
    const bool whole = path.find('.') != absl::string_view::npos ||
                       FindSection(absl::StrCat("spec.", path)) != nullptr;
    std::string field = whole ? std::string(path) : CanonicalPath(absl::StrCat("exchange.", path));
    if (field == kAlgorithm) {
      return absl::InvalidArgumentError(
          absl::StrCat("--algorithms: \"", text,
                       "\" begins with its method and sets another one; "
                       "write ",
                       part.substr(equals + 1), " instead of ", item.algorithm));
    }
    std::string setting = absl::StrCat(field, part.substr(equals));
    // What is no field gets its message from the reader of the job.
    if (const std::string full = PathOf(setting); !full.empty() && !IsOfTheMethod(full)) {
      return absl::InvalidArgumentError(
          absl::StrCat("--algorithms: \"", text, "\" sets ", field,
                       ", which all methods of a comparison share; use --set ", setting));
    }
    if (std::any_of(item.settings.begin(), item.settings.end(),
                    [&](const auto& other) { return other.first == field; })) {
      return absl::InvalidArgumentError(
          absl::StrCat("--algorithms: \"", text, "\" sets ", field, " twice; remove one"));
    }
    item.settings.emplace_back(std::move(field), part.substr(equals + 1));
  }
  return item;
}

}  // namespace

absl::Status CheckDistinct(const std::vector<CompareItem>& items,
                           const std::vector<JobSpec>& specs) {
  std::vector<JobSpec> read = specs;
  for (JobSpec& spec : read) {
    spec.exchange = AsRead(spec.exchange);
    if (!spec.runs_script()) spec.chosen.clear();  // Only scripts act on the rest of the record.
  }
  for (size_t i = 0; i < read.size(); ++i) {
    for (size_t k = 0; k < i; ++k) {
      if (read[k] != read[i]) continue;
      return absl::InvalidArgumentError(
          absl::StrCat("--algorithms: \"", items[k].label, "\" and \"", items[i].label,
                       "\" are the same run; remove one, and use --seeds for repeats"));
    }
  }
  return absl::OkStatus();
}

std::vector<Override> CompareItem::overrides() const {
  const std::string option = absl::StrCat("--algorithms ", label);
  std::vector<Override> all = {{absl::StrCat(kAlgorithm, "=", algorithm), option}};
  for (const auto& [path, value] : settings)
    all.push_back({absl::StrCat(path, "=", value), option});
  return all;
}

absl::StatusOr<std::vector<CompareItem>> ParseCompareItems(absl::string_view list) {
  std::vector<CompareItem> items;
  GG_ASSIGN_OR_RETURN(const std::vector<absl::string_view> texts, SplitList(list, ','));
  for (absl::string_view text : texts) {
    text = absl::StripAsciiWhitespace(text);
    if (text.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--algorithms: an empty item in \"", list, "\""));
    }
    GG_ASSIGN_OR_RETURN(CompareItem item, ParseItem(text));
    if (std::any_of(items.begin(), items.end(),
                    [&](const CompareItem& other) { return other.label == item.label; })) {
      return absl::InvalidArgumentError(
          absl::StrCat("--algorithms: \"", item.label, "\" is listed twice"));
    }
    items.push_back(std::move(item));
  }
  return items;
}

}  // namespace gg
