// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/text_table.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "core/status.h"
#include "worker/data/formats/text_encoding.h"

namespace gg {
namespace {

std::string Trimmed(absl::string_view cell) {
  return std::string(absl::StripAsciiWhitespace(cell));
}

// Up to the first of `ends`, which stays in `text`.
absl::string_view TakeUntil(absl::string_view& text, absl::string_view ends) {
  const absl::string_view taken = text.substr(0, text.find_first_of(ends));
  text.remove_prefix(taken.size());
  return taken;
}

std::string CellOfJson(const nlohmann::json& json) {
  const nlohmann::json& value = json.is_array() && json.size() == 1 ? json[0] : json;
  if (value.is_string()) return Trimmed(value.get_ref<const std::string&>());
  if (value.empty()) return "";
  const auto is_flat = [](const nlohmann::json& item) { return item.is_primitive(); };
  const bool list = value.is_array() && std::all_of(value.begin(), value.end(), is_flat);
  return list || value.is_primitive() ? value.dump() : std::string(kNestedCell);
}

}  // namespace

absl::StatusOr<std::string> DecodeTableText(std::string bytes, const std::string& encoding) {
  GG_ASSIGN_OR_RETURN(bytes, DecodeText(std::move(bytes), encoding));
  return absl::StrReplaceAll(bytes, {{"\r\n", "\n"},
                                     {"\r", "\n"},
                                     {"\uFEFF", ""},
                                     {"\u00A0", " "},
                                     {"\u200B", ""},
                                     {"\x1A", ""}});
}

bool IsMissingValue(absl::string_view cell) {
  constexpr absl::string_view kMissingValues[] = {"NA",      "N/A",     "n/a",   "#N/A", "NaN",
                                                  "nan",     "null",    "NULL",  "<NA>", "#REF!",
                                                  "#VALUE!", "#DIV/0!", "#NAME?"};
  return cell.empty() || std::ranges::find(kMissingValues, cell) != std::end(kMissingValues);
}

absl::Status RowReader::ReadCells(TableRow& row) {
  const std::string ends = {delimiter_, '\n', delimiter_ == kSpaces ? '\t' : '\n'};
  while (row.cells.size() <= max_columns_) {
    rest_.remove_prefix(
        std::min(rest_.size(), rest_.find_first_not_of(delimiter_ == '\t' ? " " : " \t")));
    if (absl::StartsWith(rest_, "=\"")) rest_.remove_prefix(1);  // Excel's way to keep zeros
    std::string cell;
    while (absl::ConsumePrefix(&rest_, "\"")) {
      absl::StrAppend(&cell, TakeUntil(rest_, "\""));
      if (!absl::ConsumePrefix(&rest_, "\"")) {
        return absl::InvalidArgumentError("a quotation mark is never closed; close it");
      }
      if (absl::StartsWith(rest_, "\"")) cell += '"';
    }
    line_ += std::count(cell.begin(), cell.end(), '\n');
    absl::StrAppend(&cell, TakeUntil(rest_, ends));
    row.cells.push_back(Trimmed(cell));
    if (rest_.empty() || rest_.front() == '\n') break;
    rest_.remove_prefix(1);
  }
  return absl::OkStatus();
}

absl::Status RowReader::ReadObject(TableRow& row) {
  const absl::string_view line = absl::StripAsciiWhitespace(TakeUntil(rest_, "\n"));
  if (line.empty()) return absl::OkStatus();
  const auto object = nlohmann::json::parse(line.begin(), line.end(), nullptr, false);
  if (!object.is_object()) {
    return absl::InvalidArgumentError("is no valid JSON object; write one on each line");
  }
  for (const auto& item : object.items()) {
    const auto [column, added] = columns_.try_emplace(item.key(), columns_.size());
    if (added) keys_.cells.push_back(item.key());
    row.cells.resize(std::max(row.cells.size(), column->second + 1));
    row.cells[column->second] = CellOfJson(item.value());
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> RowReader::Next(TableRow& row) {
  for (row.cells.clear(); row.cells.empty() && !rest_.empty(); absl::ConsumePrefix(&rest_, "\n")) {
    row.line = ++line_;
    absl::Status status = delimiter_ == kJsonLines ? ReadObject(row) : ReadCells(row);
    if (row.cells.size() > max_columns_) {
      status = absl::InvalidArgumentError(
          absl::StrCat("has more than ", max_columns_, " columns; keep those that you need"));
    }
    if (!status.ok()) return Annotate(status, absl::StrCat("line ", row.line));
    while (!row.cells.empty() && row.cells.back().empty()) row.cells.pop_back();
  }
  return !row.cells.empty();
}

}  // namespace gg
