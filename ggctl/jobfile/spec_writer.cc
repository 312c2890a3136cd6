// SPDX-License-Identifier: Apache-2.0
#include "ggctl/jobfile/spec_writer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "core/control_characters.h"
#include "ggctl/jobfile/environment.h"

namespace gg {
namespace {

using Json = nlohmann::ordered_json;

bool IsPlainSafe(const std::string& text) {
  constexpr std::array<absl::string_view, 10> kWords = {"true", "false", "null", "yes", "no",
                                                        "on",   "off",   "y",    "n",   "nan"};
  const std::string lower = absl::AsciiStrToLower(text);
  if (text.empty() || std::find(kWords.begin(), kWords.end(), lower) != kWords.end()) return false;
  if (!absl::ascii_isalpha(static_cast<unsigned char>(text[0])) && text[0] != '/') return false;
  return std::all_of(text.begin(), text.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_' || c == '.' ||
           c == '/';
  });
}

std::string Scalar(const Json& value) {
  if (value.is_string() && IsPlainSafe(value.get<std::string>())) return value.get<std::string>();
  // A JSON text is a YAML text.
  return JsonToText(value);
}

bool IsInline(const Json& value) {
  if (value.empty() || value.is_primitive()) return true;
  return value.is_array() &&
         std::all_of(value.begin(), value.end(), [](const Json& v) { return v.is_number(); });
}

std::string Inline(const Json& value) {
  if (value.is_object() && value.empty()) return "{}";
  if (!value.is_array()) return Scalar(value);
  std::string out = "[";
  for (const Json& item : value) absl::StrAppend(&out, out.size() > 1 ? ", " : "", Scalar(item));
  return out + "]";
}

void Append(const Json& value, int indent, bool first_is_indented, std::string* out) {
  const auto margin = [&]() {
    if (!first_is_indented) out->append(static_cast<size_t>(indent), ' ');
    first_is_indented = false;
  };
  if (value.is_object()) {
    for (const auto& [key, member] : value.items()) {
      margin();
      absl::StrAppend(out, Scalar(Json(key)), ":");
      if (IsInline(member)) {
        absl::StrAppend(out, " ", Inline(member), "\n");
      } else {
        absl::StrAppend(out, "\n");
        Append(member, indent + 2, false, out);
      }
    }
    return;
  }
  for (const Json& item : value) {
    margin();
    absl::StrAppend(out, "- ");
    if (IsInline(item)) {
      absl::StrAppend(out, Inline(item), "\n");
    } else {
      Append(item, indent + 2, true, out);
    }
  }
}

// `path` is where `json` lies in its job.
void EscapeIn(Json& json, const std::string& path) {
  if (IsForWorkersShell(path)) return;
  if (json.is_string()) json = EscapeVariables(json.get_ref<const std::string&>());
  if (!json.is_structured()) return;
  for (const auto& [key, member] : json.items())
    EscapeIn(member, key == "spec" ? key : absl::StrCat(path, ".", key));
}

}  // namespace

Json JobFileDocument(const JobSpec& spec) {
  return WithEscapedVariables(JobFileJson(spec));
}

Json WithEscapedVariables(Json json) {
  EscapeIn(json, "");
  return json;
}

std::string JsonToText(const Json& json, int indent) {
  return EscapeUnicodeControls(json.dump(indent, ' ', false, Json::error_handler_t::replace));
}

std::string JsonToYaml(const Json& json) {
  if (IsInline(json)) return Inline(json) + "\n";
  std::string out;
  Append(json, 0, false, &out);
  return out;
}

}  // namespace gg
