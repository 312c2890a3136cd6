// SPDX-License-Identifier: Apache-2.0
//
// The rows of a table in text: CSV as spreadsheets save it, a list, or JSON Lines.
// Errors: kInvalidArgument, without the name of the file. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TEXT_TABLE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TEXT_TABLE_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

// As DecodeText, and with "\n" for any line end.
absl::StatusOr<std::string> DecodeTableText(std::string bytes, const std::string& encoding = "");

// Empty, or as pandas, R and spreadsheets write a missing value. "None", "-" and "?" may be classes.
bool IsMissingValue(absl::string_view cell);

// Stands for a value of JSON Lines that is neither a single one nor a flat list.
inline constexpr absl::string_view kNestedCell = "[...]";

// What separates cells, the least ambiguous first.
inline constexpr char kJsonLines = '{', kWholeLines = '\n', kSpaces = ' ';
inline constexpr char kDelimiters[] = {kJsonLines, '\t', ',', ';', '|', kSpaces, kWholeLines};

struct TableRow {
  int64_t line = 0;                // from 1
  std::vector<std::string> cells;  // trimmed; the last is not empty

  absl::string_view operator[](size_t column) const {
    return column < cells.size() ? cells[column] : absl::string_view();
  }
};

class RowReader {
 public:
  // Borrows `text`, which is decoded. A row with more than `max_columns` cells is an error.
  RowReader(absl::string_view text, char delimiter, size_t max_columns = 4096)
      : rest_(text), delimiter_(delimiter), max_columns_(max_columns) {}

  // Skips empty rows. Returns false at the end.
  absl::StatusOr<bool> Next(TableRow& row);
  // JSON Lines: the keys so far, by column.
  const TableRow& keys() const { return keys_; }

 private:
  absl::Status ReadCells(TableRow& row);
  absl::Status ReadObject(TableRow& row);

  absl::string_view rest_;
  const char delimiter_;
  const size_t max_columns_;
  int64_t line_ = 0;
  TableRow keys_;
  std::map<std::string, size_t> columns_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TEXT_TABLE_H_
