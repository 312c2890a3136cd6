// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/table/label_table.h"

#include <cmath>
#include <map>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "core/first_names.h"
#include "core/status.h"
#include "worker/data/formats/label_lists.h"
#include "worker/data/formats/listing.h"
#include "worker/data/formats/table/table_layout.h"

namespace gg {
namespace {

absl::StatusOr<std::string> ClassOfRow(const TableLayout& layout, const TableRow& row) {
  constexpr absl::string_view kRemedy =
      "; give each image one class, or set data.task to labels or numbers";
  if (layout.labels.size() > 1) {
    std::vector<std::string> marked;
    for (const size_t column : layout.labels) {
      if (!row[column].empty() && FlagIn(row[column]) != false)
        marked.push_back(layout.NameOf(column));
    }
    if (marked.size() <= 1) return marked.empty() ? "" : marked[0];
    return absl::InvalidArgumentError(
        absl::StrCat("marks several classes: ", FirstNames(marked, 4), kRemedy));
  }
  const absl::string_view cell = row[layout.labels[0]];
  const double number = NumberIn(cell).value_or(0);
  if (number != std::floor(number) || absl::StrContains(cell, '\n') || IsBracketedList(cell)) {
    return absl::InvalidArgumentError(absl::StrCat("\"", cell.substr(0, 40), "\" in column ",
                                                   layout.NameOf(layout.labels[0]), " is no class",
                                                   kRemedy));
  }
  return IsMissingValue(cell) ? "" : CanonicalLabel(cell);
}

// The cells of several columns as a list of numbers; "" if one is missing.
absl::StatusOr<std::string> ValuesOfRow(const TableLayout& layout, const TableRow& row,
                                        RowAnswers answers) {
  std::vector<std::string> values;
  for (const size_t column : layout.labels) {
    const absl::string_view cell = row[column];
    const bool unmarked =
        cell.empty() && (layout.labels_are_marks || answers == RowAnswers::kLabels);
    if (const std::optional<bool> flag = MarkIn(cell); flag || unmarked) {
      values.emplace_back(flag.value_or(false) ? "1" : "0");
    } else if (NumberIn(cell)) {
      values.push_back(absl::StrReplaceAll(cell, {{",", "."}}));
    } else if (IsMissingValue(cell)) {
      return "";
    } else {
      return absl::InvalidArgumentError(absl::StrCat("\"", cell.substr(0, 40), "\" in column ",
                                                     layout.NameOf(column),
                                                     " is no number; write one, such as 0 or 1"));
    }
  }
  return absl::StrCat("[", absl::StrJoin(values, ", "), "]");
}

absl::StatusOr<std::string> LabelOfRow(const TableLayout& layout, const TableRow& row,
                                       RowAnswers answers) {
  if (layout.labels.empty()) return "";
  if (answers == RowAnswers::kOneClass) return ClassOfRow(layout, row);
  if (layout.labels.size() > 1) return ValuesOfRow(layout, row, answers);
  const absl::string_view cell = row[layout.labels[0]];
  if (cell == kNestedCell || absl::StrContains(cell, '\n')) return ClassOfRow(layout, row);
  if (cell.empty() && answers == RowAnswers::kLabels) return std::string(kEmptyLabelList);
  if (IsMissingValue(cell)) return "";
  return absl::StrContains(cell, ',') ? std::string(cell)
                                      : CanonicalLabel(cell);  // "1,0" may be two
}

// Gives the first row of each image the labels of all its rows, and removes the others.
void JoinRowsOfImages(LabelTable& table) {
  std::map<size_t, std::set<std::string>> labels;
  for (const LabelTable::Row& row : table.rows) {
    if (!row.label.empty() && row.label != kEmptyLabelList) labels[row.image].insert(row.label);
  }
  if (absl::c_all_of(labels, [](const auto& image) { return image.second.size() == 1; })) return;
  std::set<size_t> seen;
  std::vector<LabelTable::Row> joined;
  for (LabelTable::Row& row : table.rows) {
    if (!seen.insert(row.image).second) continue;
    if (labels.contains(row.image))
      row.label = absl::StrCat("[\"", absl::StrJoin(labels[row.image], "\", \""), "\"]");
    joined.push_back(std::move(row));
  }
  table.rows = std::move(joined);
}

// A competition's test table leaves the cells of its labels empty.
bool SaysNothing(const std::string& label) {
  return label.empty() || (IsBracketedList(label) &&
                           label.find_first_not_of("[0, ]") == label.npos && label != "[0]");
}

absl::Status AddRow(const TableLayout& layout, const TableRow& row, CellContext context,
                    ImageNames& images, LabelTable& table) {
  const auto where = [&] { return absl::StrCat(table.file.path, ": line ", row.line); };
  const auto refuse = [&](const auto&... parts) {
    return absl::InvalidArgumentError(absl::StrCat(where(), ": ", parts...));
  };
  const absl::string_view name = row[layout.file];
  const absl::StatusOr<std::string> label = LabelOfRow(layout, row, table.file.answers);
  const SplitWord split = layout.SplitOf(row);
  if (split != SplitWord::kNone && !layout.numbered_splits) context.split = split;
  if (label.ok()) context.label = *label;
  const std::vector<size_t> found = images.Find(name, context);
  if (found.empty()) {
    if (!absl::StartsWith(row[0], "#")) {
      table.missing.push_back(
          {where(), absl::StrCat("no image is named \"", name.substr(0, 200), "\"")});
    }
    return absl::OkStatus();
  }
  if (found.size() > 1) {
    return refuse(name, " may be ", images[found[0]].path, " or ", images[found.back()].path,
                  "; write the names with their directory and extension");
  }
  if (layout.delimiter != kJsonLines && row.cells.size() > layout.width) {
    return refuse("has ", row.cells.size(), " cells, but the table has ", layout.width,
                  " columns; quote a cell that holds the delimiter, or add to the header");
  }
  if (layout.split && !layout.numbered_splits && split == SplitWord::kNone) {
    return refuse("\"", row[*layout.split], "\" in column ", layout.NameOf(*layout.split),
                  " names no split; write train, val or test, or delete the column");
  }
  if (!label.ok()) table.label_problem.Update(refuse(label.status().message()));
  table.rows.push_back(
      {row.line, found[0], label.value_or(""), layout.split ? split : table.file.split});
  return absl::OkStatus();
}

// 0, 1 and 2 are train, val and test, unless they are folds, which are equally large.
void CheckNumberedSplits(const TableLayout& layout, LabelTable& table) {
  std::map<SplitWord, int64_t> rows;
  for (const LabelTable::Row& row : table.rows) ++rows[row.split];
  if (rows.size() == 3 && !rows.contains(SplitWord::kNone) &&
      rows[SplitWord::kTrain] > 2 * rows[SplitWord::kValidation])
    return;
  for (LabelTable::Row& row : table.rows) row.split = table.file.split;
  table.split_column.clear();
  table.split_problem = absl::StrCat(table.file.path, ": the column ", layout.NameOf(*layout.split),
                                     " is not used, because its numbers name no splits");
}

}  // namespace

std::string CanonicalLabel(absl::string_view label) {
  const std::optional<double> number = NumberIn(label);
  // "1,000" and "1.000" may be a thousand.
  const bool grouped = absl::EndsWith(label, ",000") || absl::EndsWith(label, ".000");
  const bool whole = number && *number == std::floor(*number) && std::abs(*number) < 1e15;
  return whole && !grouped ? absl::StrCat(static_cast<int64_t>(*number)) : std::string(label);
}

absl::StatusOr<LabelTable> ParseLabelTable(const TableFile& file, absl::string_view text,
                                           ImageNames& images) {
  if (images.size() == 0) {
    return absl::NotFoundError(
        file.path +
        ": no images lie beside or below the table; put it above its images, or set data.format: "
        "csv for a table of numbers");
  }
  const absl::StatusOr<TableLayout> layout = FindLayout(text, file, images);
  if (absl::IsNotFound(layout.status()) && layout.status().message().empty()) {
    return absl::NotFoundError(
        absl::StrCat(file.path, ": its first rows name none of the images, such as ",
                     images[0].path, "; give it the columns file_name and label"));
  }
  GG_RETURN_IF_ERROR(Annotate(layout.status(), file.path));
  LabelTable table = {.file = file, .labels_named = layout->labels_named};
  if (layout->labels.size() == 1)
    table.label_header = std::string(layout->header[layout->labels[0]]);
  if (layout->labels.size() == 1 || file.answers != RowAnswers::kOneClass) {
    for (const size_t column : layout->labels)
      table.label_columns.push_back(layout->NameOf(column));
  }
  if (layout->labels_stated ||
      (file.rules.answer_columns.empty() && !layout->header.cells.empty())) {
    for (const size_t column : layout->labels)
      table.answer_columns.push_back(layout->NameOf(column));
  }
  if (layout->split_named) table.split_column = layout->NameOf(*layout->split);
  for (const size_t column : layout->choices) table.choices.push_back(layout->NameOf(column));
  if (!table.choices.empty()) {
    table.label_problem = absl::InvalidArgumentError(absl::StrCat(
        file.path, ": the labels may be in any of the columns ", FirstNames(table.choices, 16),
        "; set ", file.field(), " to ", file.path, "#COLUMN"));
  }
  CellContext context = {.directory = DirectoryOf(file.path), .split = file.split};
  // If train/ and test/ each have a 1.jpg, a plain labels.csv means the first.
  const auto is_ambiguous = [&](const TableRow& row) {
    return images.Find(row[layout->file], context).size() > 1;
  };
  if (file.split == SplitWord::kNone && absl::c_any_of(layout->head, is_ambiguous)) {
    context.split = SplitWord::kTrain;
  }
  RowReader reader(text, layout->delimiter);
  for (TableRow row;;) {
    const absl::StatusOr<bool> more = reader.Next(row);
    GG_RETURN_IF_ERROR(Annotate(more.status(), file.path));
    if (!*more) break;
    layout->JoinWords(row);
    if (row.line <= layout->header.line || row.cells == layout->header.cells) continue;
    GG_RETURN_IF_ERROR(AddRow(*layout, row, context, images, table));
  }
  if (layout->numbered_splits) CheckNumberedSplits(*layout, table);
  if (file.answers == RowAnswers::kLabels && layout->labels.size() == 1) JoinRowsOfImages(table);
  for (LabelTable::Row& row : table.rows) {
    if (!table.label_problem.ok()) row.label.clear();
    table.has_labels |= !SaysNothing(row.label);
  }
  return table;
}

}  // namespace gg
