// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/column_profile.h"

#include <cmath>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/formats/csv/cell_number.h"
#include "worker/data/formats/name_words.h"

namespace gg {
namespace {

constexpr size_t kMaxExampleBytes = 80;

void NoteExample(int64_t line, absl::string_view cell, ColumnProfile::Example& example) {
  if (example.line == 0) example = {line, std::string(cell.substr(0, kMaxExampleBytes))};
}

// `above` is the column's last number.
void ProfileCell(bool has_missing_words, int64_t line, absl::string_view cell, double& above,
                 ColumnProfile& profile) {
  const CellNumber number = ParseCellNumber(cell);
  if (!number.valid() && (has_missing_words ? IsMissingNumber(cell) : cell.empty())) return;
  NoteExample(line, cell, profile.any);
  profile.constant = profile.constant && cell.substr(0, kMaxExampleBytes) == profile.any.text;
  profile.names_splits = profile.names_splits && SplitNamed(cell) && IsStorageName(cell);
  if (!number.valid()) {
    NoteExample(line, cell, profile.text);
    const bool truth = TruthValueOf(cell).has_value();
    ++(truth ? profile.truths : profile.texts);
    profile.flags = profile.flags && truth;
    profile.counts_rows = false;
    return;
  }
  if (!number.with_comma) {
    NoteExample(line, cell, profile.needs_point);
  } else if (!number.with_point) {
    NoteExample(line, cell, profile.needs_comma);
  } else if (number.with_point != number.with_comma) {
    NoteExample(line, cell, profile.takes_both_marks);
  }
  const double value = number.with_point ? *number.with_point : *number.with_comma;
  profile.flags = profile.flags && (value == 0 || value == 1);
  profile.whole = profile.whole && value == std::floor(value);
  profile.counts_rows =
      profile.counts_rows && (profile.numbers == 0 ? profile.flags : value == above + 1);
  above = value;
  ++profile.numbers;
}

}  // namespace

bool IsMissingNumber(absl::string_view cell) {
  return IsMissingValue(cell) || cell == "?" || cell == "-";
}

absl::StatusOr<std::vector<ColumnProfile>> ProfileColumns(const Sheet& sheet,
                                                          const OpenOptions& options) {
  std::vector<ColumnProfile> profiles(sheet.names().size());
  std::vector<double> above(profiles.size());
  const bool has_missing_words = sheet.file().HasMissingWords(options);
  int64_t rows = 0;
  GG_RETURN_IF_ERROR(sheet.ForEachRow([&](const TableRow& row) {
    for (size_t column = 0; column < row.cells.size(); ++column)
      ProfileCell(has_missing_words, row.line, row[column], above[column], profiles[column]);
    return rows++ % 1024 == 0 ? options.may_continue() : absl::OkStatus();
  }));
  if (rows > 0) return profiles;
  return absl::InvalidArgumentError(sheet.file().path +
                                    ": has no rows of values; write one line for each sample");
}

absl::StatusOr<std::optional<bool>> UsesDecimalComma(const Sheet& sheet,
                                                     const std::vector<ColumnProfile>& profiles,
                                                     const std::vector<size_t>& columns,
                                                     std::optional<bool> usual) {
  // The first such cell with its place, or "".
  const auto first = [&](ColumnProfile::Example ColumnProfile::*kind) -> std::string {
    for (const size_t column : columns) {
      const ColumnProfile::Example& cell = profiles[column].*kind;
      if (cell.line != 0)
        return absl::StrCat(sheet.Where(cell.line, column), ": \"", cell.text, "\"");
    }
    return "";
  };
  const std::string point = first(&ColumnProfile::needs_point);
  const std::string comma = first(&ColumnProfile::needs_comma);
  const std::string both = first(&ColumnProfile::takes_both_marks);
  if (!point.empty() && !comma.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat(comma, " needs a decimal comma, but ", point,
                     " needs a decimal point; write all numbers in one way"));
  }
  if (!point.empty() || !comma.empty()) return point.empty();
  if (both.empty() || usual) return usual;
  // Where the decimal mark is a comma, spreadsheets save with semicolons or tabs.
  const bool holds_comma = absl::StrContains(both.substr(both.rfind(": \"")), ',');
  if (sheet.delimiter() == ',' || (sheet.delimiter() != ';' && !holds_comma)) return false;
  return absl::InvalidArgumentError(
      both +
      " may have decimals or a thousands separator, and no other cell tells which; save the "
      "numbers without thousands separators, and with commas between the columns");
}

}  // namespace gg
