// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/choice_keys.h"

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "core/spec/choices.h"
#include "core/spec/scalar_text.h"
#include "core/spec/suggest.h"

namespace gg {
namespace {

constexpr absl::string_view kStepTimeoutPath = "spec.script.step_timeout_seconds";
constexpr absl::string_view kExchangePrefix = "spec.exchange.";

ChoiceKey MakeChoiceKey(absl::string_view path, FieldType type, absl::string_view target) {
  return {{path, type, "", {}, {}, "", nullptr}, target};
}

}  // namespace

const ChoiceKey* FindChoiceKey(absl::string_view path) {
  static const auto& keys = *new std::vector<ChoiceKey>{
      MakeChoiceKey("spec.chosen", FieldType::kStringList, "spec."),
      MakeChoiceKey("spec.exchange.tune_except", FieldType::kStringList, kExchangePrefix),
      MakeChoiceKey("spec.script.step_gaps", FieldType::kBool, "spec.exchange.adaptive_deadline"),
      MakeChoiceKey("spec.script.use_job_seed", FieldType::kBool, "spec.train.seed"),
      MakeChoiceKey("spec.script.use_step_timeout", FieldType::kBool, kStepTimeoutPath)};
  const auto found = std::ranges::find_if(
      keys, [&](const ChoiceKey& key) { return SameName(path, key.field.path); });
  return found == keys.end() ? nullptr : &*found;
}

absl::Status ApplyChoiceKey(const ChoiceKey& key, const FieldValue& value, JobSpec* spec) {
  if (const bool* const is_on = std::get_if<bool>(&value)) {
    SetChosen(key.target, *is_on, spec);
    // Any other value would count as set.
    if (key.target == kStepTimeoutPath && spec->script.ddp && !*is_on)
      spec->script.step_timeout_seconds = ScriptSpec().step_timeout_seconds;
    return absl::OkStatus();
  }
  const bool is_of_tune = key.target == kExchangePrefix;
  for (const std::string& name : std::get<std::vector<std::string>>(value)) {
    const std::string path = absl::StrCat(key.target, name);
    if (is_of_tune ? !std::ranges::contains(kTunableFields, absl::string_view(name))
                   : FindField(path) == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(
          "may name only ",
          is_of_tune ? absl::StrJoin(kTunableFields, ", ") : "fields, such as train.seed", ", got ",
          QuotedValue(absl::CHexEscape(name))));
    }
    SetChosen(path, true, spec);
  }
  return absl::OkStatus();
}

}  // namespace gg
