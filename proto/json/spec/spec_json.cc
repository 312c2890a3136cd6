// SPDX-License-Identifier: Apache-2.0
#include "proto/json/spec/spec_json.h"

#include <string>
#include <variant>

#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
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

Json JobFileJson(const JobSpec& spec) {
  Json root = {{"apiVersion", kApiVersion}, {"kind", kJobKind}};
  root.update(SpecToJson(spec));
  return root;
}

}  // namespace gg
