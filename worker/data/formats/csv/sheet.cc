// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/sheet.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "worker/data/formats/csv/cell_number.h"
#include "worker/data/formats/name_words.h"

namespace gg {
namespace {

constexpr size_t kMaxSheetColumns = size_t{1} << 18;
// The layout is found from so many rows.
constexpr size_t kSheetHeadRows = 40;

using SheetRows = std::vector<TableRow>;

bool IsNumberCell(absl::string_view cell) {
  return ParseCellNumber(cell).valid();
}

bool IsCommentRow(const TableRow& row) {
  return absl::StartsWith(row[0], "#") && row[0] != "#" && !IsMissingValue(row[0]) &&
         !IsDigits(row[0].substr(1));
}

bool IsTotalsRow(const TableRow& row) {
  const auto first = absl::c_find_if(row.cells, [](const auto& cell) { return !cell.empty(); });
  const std::vector<std::string> words = WordsOf(*first);
  return words.size() <= 2 && !words.empty() &&
         HasWord(words.back(), {"total", "totals", "subtotal", "sum", "average", "mean"});
}

struct SheetHead {
  SheetRows rows;
  absl::Status status;       // why there are no more
  bool is_too_wide = false;  // the last row is, and has been cut
};

SheetHead HeadOfSheet(absl::string_view text, char delimiter) {
  RowReader reader(text, delimiter, kMaxSheetColumns);
  SheetHead head;
  for (TableRow row; head.rows.size() < kSheetHeadRows && head.status.ok();) {
    const absl::StatusOr<bool> more = reader.Next(row);
    head.status = more.status();
    head.is_too_wide = row.cells.size() > kMaxSheetColumns;
    if (!more.value_or(head.is_too_wide)) break;
    head.rows.push_back(row);
  }
  return head;
}

// The right delimiter yields the most numbers, and leaves no other one beside a number.
char FindSheetDelimiter(absl::string_view text) {
  std::optional<int64_t> best_score;
  char best = kWholeLines;
  for (const char delimiter : {'\t', ';', '|', ',', kSpaces}) {
    if (delimiter == kSpaces && best_score) break;
    const auto [rows, status, is_too_wide] = HeadOfSheet(text, delimiter);
    if (is_too_wide) return delimiter;
    size_t divided = 0;
    int64_t score = 0;
    for (const TableRow& row : rows) {
      divided += row.cells.size() > 1;
      for (const std::string& cell : row.cells) {
        score += IsNumberCell(cell);
        score -= absl::ascii_isdigit(cell[0]) && cell.find_first_of("\t;|") != cell.npos;
      }
    }
    if (2 * divided <= rows.size() || (best_score && score <= *best_score)) continue;
    best_score = score;
    best = delimiter;
  }
  return best;
}

size_t UsualWidth(const SheetRows& rows) {
  std::map<size_t, size_t> counts;
  size_t usual = 0;
  for (const TableRow& row : rows) {
    const size_t count = ++counts[row.cells.size()];
    if (count >= counts[usual]) usual = row.cells.size();
  }
  return usual;
}

// pandas names columns 0, 1, 2.
bool CountsColumns(const TableRow& row) {
  int64_t next = 0;
  const bool counts = absl::c_all_of(row.cells, [&](const std::string& cell) {
    return !IsNumberCell(cell) || cell == absl::StrCat(next++);
  });
  return counts && next >= 3;
}

bool HoldsAnyName(const TableRow& row, const std::vector<std::string>& names) {
  return absl::c_any_of(names, [&](const std::string& name) {
    const auto is_name = [&](const auto& cell) { return absl::EqualsIgnoreCase(cell, name); };
    return !name.empty() && !IsNumberCell(name) && absl::c_any_of(row.cells, is_name);
  });
}

// The index of the first row that has numbers where the later rows have them.
std::optional<size_t> FirstRowOfNumbers(const SheetRows& rows, size_t width) {
  const absl::Span<const TableRow> later = absl::MakeConstSpan(rows).subspan(rows.size() / 2);
  std::vector<size_t> numeric;
  for (size_t column = 0; column < width; ++column) {
    const auto numbers =
        absl::c_count_if(later, [&](const TableRow& row) { return IsNumberCell(row[column]); });
    if (2 * numbers >= std::ssize(later)) numeric.push_back(column);
  }
  if (numeric.empty()) return std::nullopt;
  const auto first = absl::c_find_if(rows, [&](const TableRow& row) {
    const auto numbers = absl::c_count_if(numeric, [&](size_t c) { return IsNumberCell(row[c]); });
    return 2 * numbers > std::ssize(numeric) && !IsCommentRow(row);
  });
  if (first == rows.end()) return std::nullopt;
  return static_cast<size_t>(first - rows.begin());
}

// Titles are shorter than the header, and a row of units follows it. Null if there is none.
const TableRow* HeaderAmong(absl::Span<const TableRow> rows, size_t width) {
  const auto rank = [&](const TableRow& row) {
    const auto filled = absl::c_count_if(row.cells, [](const auto& c) { return !c.empty(); });
    return std::tuple(std::min(row.cells.size(), width), !IsCommentRow(row),
                      2 * static_cast<size_t>(filled) >= width);
  };
  const TableRow* header = nullptr;
  for (const TableRow& row : rows) {
    const bool wide = IsCommentRow(row) ? row.cells.size() >= width : 2 * row.cells.size() > width;
    if (wide && (header == nullptr || rank(row) > rank(*header))) header = &row;
  }
  return header;
}

}  // namespace

std::string SheetFile::Where(int64_t line) const {
  return converted ? absl::StrCat(path, ": row ", line - 2) : absl::StrCat(path, ": line ", line);
}

absl::StatusOr<Sheet> Sheet::Parse(SheetFile file, std::string text,
                                   const std::vector<std::string>& known_names, bool reads_names) {
  Sheet sheet;
  sheet.file_ = std::move(file);
  sheet.text_ = std::move(text);
  if (!sheet.file_.converted) sheet.delimiter_ = FindSheetDelimiter(sheet.text_);
  const auto [rows, status, is_too_wide] = HeadOfSheet(sheet.text_, sheet.delimiter_);
  if (rows.empty() || is_too_wide) {
    GG_RETURN_IF_ERROR(Annotate(status, sheet.file_.path));
    if (sheet.file_.is_shard) return sheet;
    return absl::InvalidArgumentError(sheet.file_.path + ": is empty; fetch or save it again");
  }
  const size_t width = UsualWidth(rows);
  const std::optional<size_t> numbers =
      sheet.file_.converted ? std::nullopt : FirstRowOfNumbers(rows, width);
  size_t first = numbers.value_or(1);
  // Some headers are numbers, such as wavelengths beside the answer's name.
  if (numbers && (first == 0 || rows[first - 1].cells.size() < width)) {
    const bool is_header = CountsColumns(rows[first]) || HoldsAnyName(rows[first], known_names);
    sheet.header_is_guessed_ =
        !is_header && reads_names && HoldsAnyName(rows[first], {"label", "class", "target"});
    if (is_header || sheet.header_is_guessed_) ++first;
  }
  const TableRow* const header = HeaderAmong(absl::MakeConstSpan(rows).first(first), width);
  sheet.first_line_ =
      header != nullptr ? header->line + 1 : rows[std::min(first, rows.size() - 1)].line;
  sheet.has_rows_ = rows.back().line >= sheet.first_line_ || !status.ok();
  sheet.NameColumns(header, width);
  return sheet;
}

void Sheet::NameColumns(const TableRow* header, size_t width) {
  if (header == nullptr) {
    for (size_t column = 1; column <= width; ++column) names_.push_back(absl::StrCat(column));
  } else {
    header_ = *header;
    names_ = header->cells;
    if (IsCommentRow(*header)) {  // as numpy.savetxt writes it
      names_[0] = std::string(absl::StripLeadingAsciiWhitespace((*header)[0].substr(1)));
    }
    if (delimiter_ == kSpaces && names_[0] == "#") names_.erase(names_.begin());
  }
  for (const auto& [key, value] : file_.partitions) {
    if (absl::c_linear_search(names_, key)) continue;  // Polars keeps it in the file too.
    names_.push_back(key);
    partition_cells_.push_back(value);
  }
}

std::optional<size_t> Sheet::Find(const std::string& name) const {
  auto found = absl::c_find(names_, name);
  const std::vector<std::string> words = WordsOf(name);
  const auto is_alike = [&](const std::string& other) { return WordsOf(other) == words; };
  if (found == names_.end() && !words.empty() && absl::c_count_if(names_, is_alike) == 1)
    found = absl::c_find_if(names_, is_alike);
  if (found == names_.end()) return std::nullopt;
  return static_cast<size_t>(found - names_.begin());
}

std::string Sheet::Where(int64_t line, size_t column) const {
  return absl::StrCat(file_.Where(line), ", column ",
                      names_[column].empty() ? absl::StrCat(column + 1) : names_[column]);
}

absl::Status Sheet::ForEachRow(absl::FunctionRef<absl::Status(const TableRow&)> visit) const {
  RowReader reader(text_, delimiter_, kMaxSheetColumns);
  // A row that begins with "Total" waits, because it counts unless it is the last and only one.
  std::optional<TableRow> waiting;
  bool totals_seen = file_.converted || file_.is_shard;
  for (TableRow row;;) {
    const absl::StatusOr<bool> more = reader.Next(row);
    GG_RETURN_IF_ERROR(Annotate(more.status(), file_.path));
    if (!*more) return absl::OkStatus();
    if (row.line < first_line_ || (IsCommentRow(row) && row.cells.size() != own_columns()) ||
        (row.cells == header_.cells && !absl::c_all_of(row.cells, IsNumberCell))) {
      continue;
    }
    if (row.cells.size() > own_columns()) {
      return absl::InvalidArgumentError(absl::StrCat(
          file_.Where(row.line), ": has ", row.cells.size(), " cells, but the table has ",
          own_columns(), " columns; quote a cell that holds the delimiter, or add to the header"));
    }
    if (!partition_cells_.empty()) {
      row.cells.resize(own_columns());
      absl::c_copy(partition_cells_, std::back_inserter(row.cells));
    }
    if (waiting) GG_RETURN_IF_ERROR(visit(*std::exchange(waiting, std::nullopt)));
    if (!totals_seen && IsTotalsRow(row)) {
      totals_seen = true;
      waiting = row;
    } else {
      GG_RETURN_IF_ERROR(visit(row));
    }
  }
}

}  // namespace gg
