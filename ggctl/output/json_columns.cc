// SPDX-License-Identifier: Apache-2.0
#include "ggctl/output/json_columns.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "core/status.h"
#include "ggctl/output/format.h"

namespace gg {

namespace {
using Json = nlohmann::ordered_json;
}  // namespace

absl::StatusOr<std::vector<JsonColumn>> ParseColumns(absl::string_view text) {
  std::vector<JsonColumn> columns;
  for (const absl::string_view part : absl::StrSplit(text, ',')) {
    const std::pair<std::string, std::string> column =
        absl::StrSplit(part, absl::MaxSplits(':', 1));
    if (column.first.empty() || column.second.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "expected columns such as NAME:.metadata.name,LOSS:.status.progress.loss, got \"", part,
          "\""));
    }
    absl::StatusOr<JsonPath> path = JsonPath::Parse(column.second);
    if (!path.ok()) return Annotate(path.status(), column.first);
    columns.push_back({column.first, *std::move(path)});
  }
  return columns;
}

std::vector<std::vector<std::string>> ColumnTable(const std::vector<JsonColumn>& columns,
                                                  const std::vector<Json>& documents) {
  std::vector<std::vector<std::string>> rows(1);
  for (const JsonColumn& column : columns) rows[0].push_back(column.title);
  for (const Json& document : documents) {
    std::vector<std::string>& row = rows.emplace_back();
    for (const JsonColumn& column : columns) {
      const JsonPath::Values values = column.path.Find(document);
      const bool as_it_is = column.show == nullptr || values.empty() || values.front()->is_null();
      row.push_back(as_it_is ? TextOf(values, ",") : column.show(*values.front()));
    }
  }
  return rows;
}

bool ComesBefore(const JsonPath& path, const Json& a, const Json& b) {
  const Json nothing;
  const JsonPath::Values all_left = path.Find(a), all_right = path.Find(b);
  const Json& left = all_left.empty() ? nothing : *all_left.front();
  const Json& right = all_right.empty() ? nothing : *all_right.front();
  if (left.is_null() || right.is_null()) return !left.is_null() && right.is_null();
  if (left.is_number() && right.is_number()) return left.get<double>() < right.get<double>();
  return NaturalLess(TextOf({&left}, ""), TextOf({&right}, ""));
}

}  // namespace gg
