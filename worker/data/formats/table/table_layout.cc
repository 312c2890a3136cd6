// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/table_layout.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/data/formats/label_lists.h"
#include "worker/data/formats/name_words.h"

namespace gg {
namespace {

constexpr size_t kMaxHeadCells = 20000;

// The preferred first.
constexpr absl::string_view kLabelHeaders[] = {
    "label",  "labels", "class",   "classname", "labelname",  "category",   "categoryname",
    "target", "cls",    "classid", "labelid",   "categoryid", "classindex", "classlabel"};

std::string HeaderKey(absl::string_view header) {
  return absl::StrJoin(WordsOf(header), "");
}

// Row numbers, as pandas and R write them.
bool IsIndexColumn(const TableLayout& layout, size_t column, bool reads_names) {
  const std::string key = HeaderKey(layout.header[column]);
  return !layout.header.cells.empty() &&
         (key.empty() || (reads_names && (key == "unnamed0" || key == "index")));
}

template <typename Predicate>
bool AllCells(const TableLayout& layout, size_t column, Predicate holds) {
  return absl::c_all_of(
      layout.head, [&](const TableRow& row) { return row[column].empty() || holds(row[column]); });
}

// Whether one column only renames the values of the other.
bool AreEquivalent(const TableLayout& layout, size_t a, size_t b) {
  std::map<absl::string_view, absl::string_view> there, back;
  return absl::c_all_of(layout.head, [&](const TableRow& row) {
    return there.try_emplace(row[a], row[b]).first->second == row[b] &&
           back.try_emplace(row[b], row[a]).first->second == row[a];
  });
}

// Titles, comments, units and rows of missing images may also come before the first image.
TableRow HeaderAbove(const std::vector<TableRow>& rows, size_t column, ImageNames& images) {
  const auto first =
      absl::c_find_if(rows, [&](const TableRow& row) { return images.Has(row[column]); });
  TableRow header;
  for (auto row = rows.begin(); row != first; ++row) {
    const absl::string_view cell = (*row)[column];
    const bool names_label = absl::c_any_of(row->cells, [](const std::string& name) {
      return absl::c_linear_search(kLabelHeaders, HeaderKey(name));
    });
    const bool comment = absl::StartsWith((*row)[0], "#") && (*row)[0] != "#";
    const bool fits = comment ? names_label && !absl::StrContains((*row)[0], ':') &&
                                    IsFileHeader(cell) && row->cells.size() == first->cells.size()
                              : row->cells.size() >= std::min<size_t>(2, first->cells.size());
    if (!fits || HasImageExtension(cell) ||
        (absl::c_any_of(cell, absl::ascii_isdigit) && !names_label &&
         HeaderKey(cell) != "unnamed0")) {
      continue;
    }
    if (names_label || IsFileHeader(cell) || !IsFileHeader(header[column])) header = *row;
  }
  return header;
}

// The delimiter, the column of the files, the header and the head.
absl::StatusOr<TableLayout> FindFileColumn(absl::string_view text, ImageNames& images) {
  TableLayout best;
  // Labels and row numbers also match images that are named 1.jpg, 2.jpg and so on.
  std::tuple<bool, bool, size_t> best_score;
  size_t rival = 0;  // a later column that is as good
  absl::Status problem =
      absl::NotFoundError(text.empty() ? "is empty; fetch or save it again" : "");
  const bool json = absl::StartsWith(text, "{\"") || absl::StartsWith(text, "[{") ||
                    absl::StartsWith(text, "[\n") ||
                    absl::StrContains(text.substr(0, 256), "\n{\"");
  for (const char delimiter : kDelimiters) {
    TableLayout layout;
    layout.delimiter = delimiter;
    RowReader reader(text, delimiter);
    std::vector<TableRow> rows;
    size_t width = 0;
    for (TableRow row; rows.size() * width < kMaxHeadCells;) {
      const absl::StatusOr<bool> more = reader.Next(row);
      if (!more.ok() && delimiter == kJsonLines && json)
        problem = absl::NotFoundError(more.status().message());
      if (!more.value_or(false)) break;
      layout.JoinWords(rows.emplace_back(row));
      width = std::max(width, row.cells.size());
    }
    for (layout.file = 0; layout.file < width; ++layout.file) {
      std::set<absl::string_view> names;
      for (const TableRow& row : rows) {
        if (images.Has(row[layout.file])) names.insert(row[layout.file]);
      }
      if (names.empty()) continue;
      layout.header =
          delimiter == kJsonLines ? reader.keys() : HeaderAbove(rows, layout.file, images);
      const absl::string_view header = layout.header[layout.file];
      const bool numbers = absl::c_all_of(names, NumberIn);
      if (numbers && (layout.header.cells.empty() ? layout.file > 0 : !IsFileHeader(header)))
        continue;
      const std::tuple score(absl::c_any_of(names, HasImageExtension), !IsMaskName(header),
                             names.size());
      const auto same_image = [&](const TableRow& row) {
        return images.Find(row[best.file], {}) == images.Find(row[layout.file], {});
      };
      if (score == best_score && delimiter == best.delimiter && !same_image(best.head.back())) {
        // "path" says more than "name".
        const auto depth = [&](size_t column) {
          return absl::c_count(best.head.back()[column], '/');
        };
        if (depth(layout.file) == depth(best.file)) rival = layout.file;
        if (depth(layout.file) > depth(best.file)) best.file = layout.file;
      }
      if (score <= best_score) continue;
      best = layout;
      best_score = score;
      rival = 0;
      absl::c_copy_if(rows, std::back_inserter(best.head),
                      [&](const TableRow& row) { return names.contains(row[layout.file]); });
    }
    if (delimiter == kJsonLines && json) break;
  }
  if (best.head.empty()) return problem;
  if (rival == 0) return best;
  return absl::InvalidArgumentError(absl::StrCat("the columns ", best.NameOf(best.file), " and ",
                                                 best.NameOf(rival),
                                                 " both name images; delete one"));
}

size_t WidthOf(const TableLayout& layout) {
  std::map<size_t, size_t> rows;
  for (const TableRow& row : layout.head) ++rows[row.cells.size()];
  if (rows.size() > 1) rows.erase(layout.file + 1);  // rows without a label
  if (!layout.header.cells.empty()) return std::max(layout.header.cells.size(), layout.file + 1);
  return layout.delimiter == kSpaces ? rows.begin()->first : rows.rbegin()->first;
}

bool HoldsSplitNames(const TableLayout& layout, size_t column) {
  return AllCells(layout, column,
                  [](absl::string_view cell) { return SplitNamed(cell) && IsStorageName(cell); });
}

bool SeemsSplitColumn(const TableLayout& layout, size_t column) {
  const absl::string_view header = layout.header[column];
  if (absl::c_linear_search(kLabelHeaders, HeaderKey(header))) return false;
  if (HeaderKey(header) == "split" || HeaderKey(header) == "partition") return true;
  if (HasWord(header, {"is"}) && SplitNamed(header)) return AllCells(layout, column, FlagIn);
  const bool named = HasWord(header, {"split", "set", "subset", "dataset", "usage"});
  return AllCells(layout, column, [&](absl::string_view cell) {
    return SplitNamed(cell) && (named || IsStorageName(cell));
  });
}

// Whether a cell of the column is 2. The head does not tell, because tables are sorted by split.
bool HasThirdSplit(absl::string_view text, const TableLayout& layout, size_t column) {
  RowReader reader(text, layout.delimiter);
  for (TableRow row; reader.Next(row).value_or(false);) {
    layout.JoinWords(row);
    if (row[column] == "2") return true;
  }
  return false;
}

// Makes `column` that of the splits if it is, and returns whether it is.
bool TakeAsSplit(absl::string_view text, size_t column, const TableRules& rules,
                 TableLayout& layout) {
  const absl::string_view header = layout.header[column];
  const bool stated = !header.empty() && absl::EqualsIgnoreCase(header, rules.split_column);
  const bool plain = HoldsSplitNames(layout, column);
  if (!stated && !(rules.reads_names ? SeemsSplitColumn(layout, column) : plain)) return false;
  layout.split = column;
  layout.split_named = stated || (!plain && rules.split_column.empty());
  layout.flagged_splits =
      stated ? AllCells(layout, column, FlagIn) && !HasThirdSplit(text, layout, column)
             : HasWord(header, {"is"});
  layout.numbered_splits = !layout.flagged_splits && AllCells(layout, column, IsDigits);
  return true;
}

void ChooseLabels(std::vector<size_t> columns, bool reads_names, TableLayout& layout) {
  std::vector<size_t> named;
  for (const absl::string_view name : kLabelHeaders) {
    if (!reads_names) break;
    absl::c_copy_if(columns, std::back_inserter(named),
                    [&](size_t column) { return HeaderKey(layout.header[column]) == name; });
    if (name == "label" && !named.empty()) break;
  }
  const bool has_header = !layout.header.cells.empty();
  layout.labels_named = !named.empty();
  if (layout.labels_named) {
    columns = named;
  } else if (has_header && columns.size() > 1 &&
             absl::c_all_of(columns, [&](size_t c) { return AllCells(layout, c, FlagIn); })) {
    layout.labels = columns;
    layout.labels_named = true;
    return;
  }
  if (columns.empty()) return;
  const auto numbers = absl::c_stable_partition(
      columns, [&](size_t column) { return !AllCells(layout, column, NumberIn); });
  const bool label_and_box = !has_header && columns.size() == 5 && numbers == columns.begin() + 1;
  const bool synonyms = layout.labels_named && absl::c_all_of(columns, [&](size_t column) {
                          return AreEquivalent(layout, columns[0], column);
                        });
  if (columns.size() == 1 || label_and_box || synonyms) {
    layout.labels = {columns[0]};
  } else {
    layout.choices = columns;
  }
}

// The columns that mark labels, in the order of their names, whatever else the table has.
void ChooseMarkedColumns(const std::vector<size_t>& columns, RowAnswers answers,
                         TableLayout& layout) {
  if (layout.labels.size() == 1) return;
  std::vector<size_t> marked;
  absl::c_copy_if(columns, std::back_inserter(marked),
                  [&](size_t column) { return AllCells(layout, column, MarkIn); });
  if (marked.size() < 2 || (marked.size() < columns.size() && answers != RowAnswers::kLabels))
    return;
  absl::c_sort(marked, [&](size_t a, size_t b) {
    return PrecedesAsLabel(layout.NameOf(a), layout.NameOf(b));
  });
  layout.labels = marked;
  layout.labels_named = true;
  layout.labels_are_marks = true;
  layout.choices.clear();
}

// Those of `columns` that "a,b" names, in that order; none unless all are there.
std::vector<size_t> ColumnsInList(absl::string_view list, const std::vector<size_t>& columns,
                                  const TableLayout& layout) {
  std::vector<size_t> named;
  for (const std::string& name : SplitLabelList(list, ",")) {
    const auto column = absl::c_find_if(columns, [&](size_t c) {
      return absl::EqualsIgnoreCase(layout.NameOf(c), name) || absl::StrCat(c + 1) == name;
    });
    if (column == columns.end()) return {};
    named.push_back(*column);
  }
  return named;
}

// The columns with these headers, in that order; none unless all are there.
std::vector<size_t> ColumnsWithHeaders(const std::vector<std::string>& names,
                                       const TableLayout& layout) {
  std::vector<size_t> columns;
  for (const std::string& name : names) {
    size_t c = 0;
    while (c < layout.width && !absl::EqualsIgnoreCase(layout.NameOf(c), name)) ++c;
    if (c == layout.width || c == layout.file) return {};
    columns.push_back(c);
  }
  return columns;
}

}  // namespace

bool IsFileHeader(absl::string_view header) {
  const std::string key = HeaderKey(header);
  return !absl::c_linear_search(kLabelHeaders, key) && !HasImageExtension(header) &&
         absl::c_none_of(key, absl::ascii_isdigit) &&
         absl::c_any_of(std::array{"file", "image", "img", "path", "name", "id", "photo"},
                        [&](const char* word) { return absl::StrContains(key, word); });
}

std::optional<double> NumberIn(absl::string_view cell) {
  double value = 0;
  // "1e5" may be an ID, but numpy.savetxt writes 1.000000000000000000e+00.
  const char* const allowed = absl::StrContains(cell, '.') || absl::StrContains(cell, '+')
                                  ? "0123456789+-.,eE"
                                  : "0123456789-,";
  if (cell.size() > 32 || cell.find_first_not_of(allowed) != cell.npos ||
      !absl::SimpleAtod(absl::StrReplaceAll(cell, {{",", "."}}), &value)) {
    return std::nullopt;
  }
  return value;
}

std::optional<bool> FlagIn(absl::string_view cell) {
  if (NumberIn(cell) == 1 || absl::EqualsIgnoreCase(cell, "true")) return true;
  if (NumberIn(cell) == 0 || absl::EqualsIgnoreCase(cell, "false")) return false;
  return std::nullopt;
}

std::optional<bool> MarkIn(absl::string_view cell) {
  if (absl::EqualsIgnoreCase(cell, "yes") || absl::EqualsIgnoreCase(cell, "x")) return true;
  if (absl::EqualsIgnoreCase(cell, "no")) return false;
  return FlagIn(cell);
}

std::string TableLayout::NameOf(size_t column) const {
  const bool unique = !header[column].empty() && absl::c_count(header.cells, header[column]) == 1;
  return unique ? header.cells[column] : absl::StrCat(column + 1);
}

void TableLayout::JoinWords(TableRow& row) const {
  if (delimiter != kSpaces) return;
  std::vector<std::string>& cells = row.cells;
  const auto join = [&](auto first, auto end) {
    *first = absl::StrJoin(first, end, " ");
    cells.erase(first + 1, end);
  };
  const auto name_end = absl::c_find_if(cells, HasImageExtension);
  if (cells.end() - name_end > 1 && !IsDigits(cells[0])) join(cells.begin(), name_end + 1);
  if (width > 0 && cells.size() > width) {
    join(cells.begin() + static_cast<ptrdiff_t>(width) - 1, cells.end());
  }
}

SplitWord TableLayout::SplitOf(const TableRow& row) const {
  if (!split) return SplitWord::kNone;
  const SplitWord word = LastSplitWord(header[*split]);  // as in is_train
  const SplitWord asked = word == SplitWord::kNone ? SplitWord::kValidation : word;
  const std::optional<bool> flag = FlagIn(row[*split]);
  if (numbered_splits) {
    constexpr SplitWord kSplits[] = {SplitWord::kTrain, SplitWord::kValidation, SplitWord::kTest};
    const size_t number = row[*split].size() == 1 ? absl::string_view("012").find(row[*split]) : 3;
    return number < 3 ? kSplits[number] : SplitWord::kNone;
  }
  if (!flag || !flagged_splits) return LastSplitWord(row[*split]);
  if (*flag) return asked;
  return asked == SplitWord::kTrain ? SplitWord::kTest : SplitWord::kTrain;
}

absl::StatusOr<TableLayout> FindLayout(absl::string_view text, const TableFile& file,
                                       ImageNames& images) {
  const std::string& column = file.column;
  const TableRules& rules = file.rules;
  const bool several = file.answers != RowAnswers::kOneClass;
  GG_ASSIGN_OR_RETURN(TableLayout layout, FindFileColumn(text, images));
  layout.width = WidthOf(layout);
  for (TableRow& row : layout.head) layout.JoinWords(row);
  if (column.empty()) layout.labels = ColumnsWithHeaders(rules.answer_columns, layout);
  std::vector<size_t> others;
  std::vector<std::string> names;
  for (size_t c = 0; c < layout.width; ++c) {
    if (c == layout.file || absl::c_linear_search(layout.labels, c)) continue;
    names.push_back(layout.NameOf(c));
    if (layout.labels.empty() &&
        (absl::EqualsIgnoreCase(names.back(), column) || absl::StrCat(c + 1) == column)) {
      layout.labels = {c};
    } else if (IsIndexColumn(layout, c, rules.reads_names) ||
               AllCells(layout, c, HasImageExtension)) {
      // It may fill up later.
      if (rules.reads_names && HeaderKey(layout.header[c]) == "label") others.push_back(c);
    } else if (layout.split || !TakeAsSplit(text, c, rules, layout)) {
      others.push_back(c);
    }
  }
  layout.labels_stated = !column.empty() || !layout.labels.empty();
  layout.labels_named = layout.labels_stated;
  if (!layout.labels_stated) {
    ChooseLabels(others, rules.reads_names, layout);
    if (several) ChooseMarkedColumns(others, file.answers, layout);
    return layout;
  }
  if (layout.labels.size() > 1 && !several && !rules.one_hot) {
    return absl::InvalidArgumentError(
        "several columns are no class; set data.task to labels or numbers");
  }
  if (layout.labels.empty() && several) layout.labels = ColumnsInList(column, others, layout);
  if (layout.labels.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "has no column ", column, "; ",
        names.empty() ? "remove it from the path" : "name one of " + FirstNames(names, 16)));
  }
  return layout;
}

}  // namespace gg
