// SPDX-License-Identifier: Apache-2.0
#include "core/spec/choices.h"

#include <algorithm>
#include <set>

#include "absl/strings/strip.h"
#include "core/spec/schema.h"
#include "core/spec/script_rules.h"

namespace gg {
namespace {

// What the record covers beside kTunableFields.
constexpr absl::string_view kRecordedFields[] = {
    // Stored and printed jobs list it.
    "spec.exchange.adaptive_deadline",
    // Workers act on these.
    "spec.script.step_timeout_seconds", "spec.train.seed",
    // ApplyScriptDefaults and ApplyKeepingDefaults fill these in.
    "spec.checkpoint.every_epochs", "spec.checkpoint.every_steps", "spec.checkpoint.folder",
    "spec.checkpoint.time_share", "spec.checkpoint.upload", "spec.exchange.tune",
    "spec.model.output", "spec.workers.start_timeout_seconds"};

// Returns the field's name in kTunableFields, or "".
absl::string_view TunableName(absl::string_view path) {
  const bool is_tunable =
      absl::ConsumePrefix(&path, "spec.exchange.") && std::ranges::contains(kTunableFields, path);
  return is_tunable ? path : "";
}

bool IsRecorded(absl::string_view path) {
  return !TunableName(path).empty() || std::ranges::contains(kRecordedFields, path);
}

}  // namespace

void SetChosen(absl::string_view path, bool is_chosen, JobSpec* spec) {
  if (!IsRecorded(path)) return;
  const absl::string_view tunable = TunableName(path);
  std::set<std::string>& record = tunable.empty() ? spec->chosen : spec->exchange.fixed;
  const std::string entry(tunable.empty() ? path : tunable);
  if (is_chosen) {
    record.insert(entry);
  } else {
    record.erase(entry);
  }
}

bool IsChosen(const JobSpec& spec, absl::string_view path) {
  return spec.chosen.contains(std::string(path)) ||
         spec.exchange.fixed.contains(std::string(TunableName(path)));
}

std::vector<std::string> ChosenFields(const JobSpec& spec) {
  std::vector<std::string> paths;
  paths.reserve(spec.chosen.size() + spec.exchange.fixed.size());
  for (const std::string& path : spec.chosen) paths.emplace_back(absl::StripPrefix(path, "spec."));
  for (const std::string& name : spec.exchange.fixed) paths.push_back("exchange." + name);
  std::ranges::sort(paths);
  return paths;
}

void ChooseChangedFields(JobSpec* spec) {
  for (const Field& field : Fields()) {
    if (IsRecorded(field.path) && !HasDefault(*spec, field)) SetChosen(field.path, true, spec);
  }
}

}  // namespace gg
