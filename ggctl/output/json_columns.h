// SPDX-License-Identifier: Apache-2.0
//
// Tables of chosen values of the documents of `-o json`, and their order: `-o custom-columns=...` and `--sort-by`.
// Thread-safety: pure functions.
#ifndef GOSSIPGRAD_GGCTL_OUTPUT_JSON_COLUMNS_H_
#define GOSSIPGRAD_GGCTL_OUTPUT_JSON_COLUMNS_H_

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "ggctl/output/json_path.h"

namespace gg {

struct JsonColumn {
  std::string title;
  JsonPath path;
  std::string (*show)(const nlohmann::ordered_json& value) = nullptr;  // null = as it is
};

// "NAME:.metadata.name,LOSS:.status.progress.loss". kInvalidArgument: not of that form.
absl::StatusOr<std::vector<JsonColumn>> ParseColumns(absl::string_view text);

// With a head; several values have commas between them, and what is not there is an empty cell.
std::vector<std::vector<std::string>> ColumnTable(
    const std::vector<JsonColumn>& columns, const std::vector<nlohmann::ordered_json>& documents);

// Whether the first value at `path` of `a` comes before that of `b`: numbers by size, texts with numbers inside by those, nothing last.
bool ComesBefore(const JsonPath& path, const nlohmann::ordered_json& a,
                 const nlohmann::ordered_json& b);

}  // namespace gg

#endif  // GOSSIPGRAD_GGCTL_OUTPUT_JSON_COLUMNS_H_
