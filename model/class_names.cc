// SPDX-License-Identifier: Apache-2.0
#include "model/class_names.h"

#include "absl/strings/str_cat.h"
#include "core/utf8.h"

namespace gg::model {

// Without the JSON library, which the build of kernels/ alone does not have.
std::string ClassNamesJson(const std::vector<std::string>& names) {
  std::string json = "[";
  for (const std::string& name : names) {
    json += json.size() > 1 ? ",\"" : "\"";
    for (const char c : ValidUtf8(name)) {
      const auto byte = static_cast<unsigned char>(c);
      if (byte < 0x20 || c == '"' || c == '\\') {
        absl::StrAppend(&json, "\\u", absl::Hex(byte, absl::kZeroPad4));
      } else {
        json += c;
      }
    }
    json += '"';
  }
  return json + "]";
}

}  // namespace gg::model
