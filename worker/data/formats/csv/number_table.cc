// SPDX-License-Identifier: Apache-2.0
#include "worker/data/formats/csv/number_table.h"

#include <map>
#include <optional>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "core/first_names.h"
#include "core/hasher.h"
#include "core/status.h"
#include "worker/data/formats/csv/cell_number.h"
#include "worker/data/formats/label_lists.h"

namespace gg {
namespace {

// How the rows of one sheet are read.
struct SheetPlan {
  std::vector<size_t> features, answers;
  std::optional<size_t> split;
  bool decimal_comma = false;
};

absl::StatusOr<double> NumberOfCell(const Sheet& sheet, const SheetPlan& plan, const TableRow& row,
                                    size_t column) {
  const absl::string_view cell = row[column];
  const CellNumber number = ParseCellNumber(cell);
  std::optional<double> value = plan.decimal_comma ? number.with_comma : number.with_point;
  if (!value) value = TruthValueOf(cell);
  if (value) return *value + 0.0;  // without a negative zero
  return absl::InvalidArgumentError(
      absl::StrCat(sheet.Where(row.line, column), ": ",
                   cell.empty() ? "the cell is empty"
                                : absl::StrCat("\"", cell.substr(0, 40), "\" is no number")));
}

class NumberTableReader {
 public:
  NumberTableReader(const TableRequest& request, const OpenOptions& options, AppendBytes append)
      : request_(request), options_(options), append_(append) {}

  absl::StatusOr<NumberTable> Run(const std::vector<Sheet>& sheets) {
    const auto is_used = [](const Sheet& sheet) {
      return sheet.has_rows() || !sheet.file().is_shard;
    };
    const Sheet& first =
        absl::c_any_of(sheets, is_used) ? *absl::c_find_if(sheets, is_used) : sheets[0];
    for (size_t i = 0; i < sheets.size(); ++i) {
      const Sheet& sheet = sheets[i];
      if (&sheet != &first && !is_used(sheet)) continue;
      GG_ASSIGN_OR_RETURN(const auto profiles, ProfileColumns(sheet, options_));
      if (&sheet == &first) GG_RETURN_IF_ERROR(AssignRoles(sheets, first, profiles));
      GG_RETURN_IF_ERROR(CheckShard(sheet, first));
      if (IsEvaluation(sheet.file().split) && !HasAnswers(sheet, first, profiles)) {
        WarnOfData(table_.report,
                   absl::StrCat(sheet.file().path, ": is not used, because it has no values of ",
                                FirstNames(table_.answer_names, 4)),
                   "to evaluate on it, add the answers");
        continue;
      }
      GG_ASSIGN_OR_RETURN(const SheetPlan plan, PlanOf(sheet, first, profiles));
      GG_RETURN_IF_ERROR(sheet.ForEachRow(
          [&](const TableRow& row) { return AddRow(sheet, static_cast<uint32_t>(i), plan, row); }));
    }
    GG_RETURN_IF_ERROR(ReportBadRows(sheets[0].file().path));
    table_.checksum = checksum_.value();
    return std::move(table_);
  }

 private:
  // Numbered CSV files may as well be different tables.
  static absl::Status CheckShard(const Sheet& sheet, const Sheet& first) {
    const SheetFile& file = sheet.file();
    if (!file.is_shard || file.converted || IsEvaluation(file.split) ||
        absl::c_is_permutation(sheet.names(), first.names())) {
      return absl::OkStatus();
    }
    return absl::InvalidArgumentError(
        absl::StrCat(file.path, ": has other columns than ", first.file().path,
                     "; give all shards the same header, or set data.path to one table"));
  }

  absl::Status AssignRoles(const std::vector<Sheet>& sheets, const Sheet& sheet,
                           std::vector<ColumnProfile> profiles) {
    const Sheet* const test = IsEvaluation(sheets.back().file().split) ? &sheets.back() : nullptr;
    // One shard shows only one value of a partition, and env=dev beside env=prod is no split.
    for (const Sheet& other : sheets) {
      for (const auto& [key, value] : other.file().partitions) {
        const std::optional<size_t> column = sheet.Find(key);
        if (column && !SplitNamed(value)) profiles[*column].names_splits = false;
      }
    }
    GG_ASSIGN_OR_RETURN(roles_, AssignColumnRoles(sheet, profiles, test, request_.columns));
    table_.report = std::move(roles_.report);
    for (const size_t c : roles_.features) table_.feature_names.push_back(sheet.names()[c]);
    for (const size_t c : roles_.answers) table_.answer_names.push_back(sheet.names()[c]);
    // Names that are not unique could not be found again in another file.
    GG_RETURN_IF_ERROR(FindColumns(sheet, table_.feature_names).status());
    GG_RETURN_IF_ERROR(FindColumns(sheet, table_.answer_names).status());
    if (!request_.columns.features.empty()) table_.feature_names = request_.columns.features;
    table_.integer_features =
        absl::c_all_of(roles_.features, [&](size_t c) { return profiles[c].whole; });
    if (roles_.answers.size() == 1) {
      // A few words among numbers are mistakes. More are classes, as in 2 to 10, J, Q, K and A.
      const ColumnProfile& answer = profiles[roles_.answers[0]];
      const int64_t words = answer.texts + answer.truths;
      text_answers_ =
          request_.answer_is_text || (answer.whole ? 9 * words : words) > answer.numbers;
    }
    return absl::OkStatus();
  }

  static bool MatchesByPosition(const Sheet& sheet, const Sheet& first) {
    return &sheet == &first || ((!sheet.has_header() || !first.has_header()) &&
                                sheet.names().size() == first.names().size());
  }

  bool HasAnswers(const Sheet& sheet, const Sheet& first,
                  const std::vector<ColumnProfile>& profiles) const {
    if (!sheet.has_header() && !MatchesByPosition(sheet, first)) return false;
    return absl::c_any_of(roles_.answers, [&](size_t answer) {
      const std::optional<size_t> column =
          MatchesByPosition(sheet, first) ? answer : sheet.Find(first.names()[answer]);
      return column && !profiles[*column].empty();
    });
  }

  absl::StatusOr<SheetPlan> PlanOf(const Sheet& sheet, const Sheet& first,
                                   const std::vector<ColumnProfile>& profiles) {
    SheetPlan plan = {
        .features = roles_.features, .answers = roles_.answers, .split = roles_.split};
    if (!MatchesByPosition(sheet, first)) {
      GG_ASSIGN_OR_RETURN(plan.features, FindColumns(sheet, table_.feature_names));
      GG_ASSIGN_OR_RETURN(plan.answers, FindColumns(sheet, table_.answer_names));
      if (roles_.split) plan.split = sheet.Find(first.names()[*roles_.split]);
    }
    std::vector<size_t> numeric = plan.features;
    if (!text_answers_) absl::c_copy(plan.answers, std::back_inserter(numeric));
    if (sheet.delimiter() != first.delimiter()) decimal_comma_.reset();
    GG_ASSIGN_OR_RETURN(decimal_comma_, UsesDecimalComma(sheet, profiles, numeric, decimal_comma_));
    plan.decimal_comma = decimal_comma_.value_or(false);
    return plan;
  }

  absl::StatusOr<double> IndexOfText(const Sheet& sheet, const TableRow& row, size_t column) {
    absl::string_view cell = row[column];
    if (cell.empty() && request_.empty_is_label_list) cell = kEmptyLabelList;
    if (cell.empty()) {
      return absl::InvalidArgumentError(
          sheet.Where(row.line, column) +
          ": the answer is missing (with data.task: labels, an empty cell has no label)");
    }
    if (sheet.file().HasMissingWords(options_) && IsMissingValue(cell)) {
      return absl::InvalidArgumentError(
          absl::StrCat(sheet.Where(row.line, column), ": \"", cell,
                       "\" says that the answer is missing (if it is a class, rename it)"));
    }
    const auto [entry, added] = text_indexes_.try_emplace(std::string(cell), text_indexes_.size());
    if (added) table_.answer_texts.push_back(entry->first);
    return static_cast<double>(entry->second);
  }

  // Fills features_ and answers_.
  absl::Status ReadValues(const Sheet& sheet, const SheetPlan& plan, const TableRow& row) {
    features_.clear();
    answers_.clear();
    for (const size_t column : plan.features) {
      GG_ASSIGN_OR_RETURN(const double value, NumberOfCell(sheet, plan, row, column));
      features_.push_back(static_cast<float>(value));
    }
    for (const size_t column : plan.answers) {
      GG_ASSIGN_OR_RETURN(answers_.emplace_back(), text_answers_
                                                       ? IndexOfText(sheet, row, column)
                                                       : NumberOfCell(sheet, plan, row, column));
    }
    return absl::OkStatus();
  }

  absl::Status AddRow(const Sheet& sheet, uint32_t index, const SheetPlan& plan,
                      const TableRow& row) {
    if (const absl::Status read = ReadValues(sheet, plan, row); !read.ok()) {
      if (bad_rows_++ == 0) first_bad_row_ = std::string(read.message());
      if (request_.skip_bad_rows) return absl::OkStatus();
      return absl::InvalidArgumentError(absl::StrCat(
          read.message(), "; write a value there, or delete the row or the column",
          plan.answers.empty() ? "" : "; with data.bad_records: skip, such rows are not used"));
    }
    SplitWord split = sheet.file().split;
    if (plan.split && !IsEvaluation(split))
      split = std::max(split, LastSplitWord(row[*plan.split]));
    table_.rows.push_back({row.line, index, split});
    absl::c_copy(answers_, std::back_inserter(table_.answers));
    const absl::Span<const uint8_t> bytes(reinterpret_cast<const uint8_t*>(features_.data()),
                                          features_.size() * sizeof(float));
    checksum_.AddBytes(bytes);
    return append_(bytes);
  }

  absl::Status ReportBadRows(const std::string& path) {
    if (bad_rows_ > 0) {
      const std::string remedy = "fill in or correct such cells";
      GG_RETURN_IF_ERROR(RefuseSmallRemainder(path, std::ssize(table_.rows), bad_rows_,
                                              absl::StrCat(first_bad_row_, "; ", remedy), "rows"));
      WarnOfData(table_.report,
                 absl::StrCat(bad_rows_, " row(s) are not used, such as ", first_bad_row_), remedy);
    }
    if (absl::c_any_of(table_.rows, [](const auto& row) { return !IsEvaluation(row.split); }))
      return absl::OkStatus();
    return absl::InvalidArgumentError(
        path + ": no row is left to train on; set data.path to a table of training samples");
  }

  const TableRequest& request_;
  const OpenOptions& options_;
  const AppendBytes append_;
  ColumnRoles roles_;  // in the first sheet
  bool text_answers_ = false;
  std::optional<bool> decimal_comma_;  // of the last sheet that had fractions
  std::map<std::string, size_t> text_indexes_;
  std::vector<float> features_;  // of the current row
  std::vector<double> answers_;
  int64_t bad_rows_ = 0;
  std::string first_bad_row_;
  Hasher checksum_;
  NumberTable table_;
};

}  // namespace

absl::StatusOr<NumberTable> ReadNumberTable(const std::vector<Sheet>& sheets,
                                            const TableRequest& request, const OpenOptions& options,
                                            AppendBytes append) {
  return NumberTableReader(request, options, append).Run(sheets);
}

}  // namespace gg
