// SPDX-License-Identifier: Apache-2.0
#include "proto/json/spec/spec_json.h"

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "core/spec/choices.h"
#include "core/spec/script_rules.h"
#include "proto/json/spec/api_version.h"

namespace gg {

using Json = nlohmann::ordered_json;

Json ValueToJson(const FieldValue& value) {
  return std::visit([](const auto& v) { return Json(v); }, value);
}

Json SpecToJson(const JobSpec& spec) {
  Json root = Json::object();
  for (const Field& field : Fields()) {
    if (!JobHasField(spec, field.path)) continue;
    Json* place = &root;
    for (const absl::string_view part : absl::StrSplit(field.path, '.'))
      place = &(*place)[std::string(part)];
    *place = ValueToJson(GetField(field, spec));
  }
  return root;
}

bool IsIdleDdpField(const JobSpec& spec, const Field& field) {
  constexpr absl::string_view kPrefixes[] = {"spec.exchange.", "spec.train.",
                                             "spec.checkpoint.every_", "spec.checkpoint.keep",
                                             "spec.checkpoint.replicas"};
  const auto begins_path = [&](absl::string_view prefix) {
    return absl::StartsWith(field.path, prefix);
  };
  return spec.script.ddp && std::ranges::any_of(kPrefixes, begins_path) && HasDefault(spec, field);
}

Json WithoutIdleDdpFields(const JobSpec& spec, Json document) {
  Json& sections = document["spec"];
  for (const Field& field : Fields()) {
    if (!IsIdleDdpField(spec, field)) continue;
    const std::vector<std::string> names = absl::StrSplit(field.path, '.');
    const std::string& section = names[1];
    if (!sections.contains(section)) continue;
    sections[section].erase(names[2]);
    if (sections[section].empty()) sections.erase(section);
  }
  return document;
}

Json JobFileJson(const JobSpec& spec) {
  Json root = {{"apiVersion", kApiVersion}, {"kind", kJobKind}};
  root.update(SpecToJson(spec));
  root["spec"]["chosen"] = ChosenFields(spec);
  return root;
}

}  // namespace gg
