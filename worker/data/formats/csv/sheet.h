// SPDX-License-Identifier: Apache-2.0
//
// One CSV file as a header and rows. It finds the delimiter and the header, and passes over titles,
// comments, repeated headers and a closing row of totals.
// Errors: kInvalidArgument, with file and line. Thread-safety: immutable.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_SHEET_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_SHEET_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/table/text_table.h"

namespace gg {

struct SheetFile {
  std::string path;
  SplitWord split = SplitWord::kTrain;
  // A program has written the text for this file: commas, a header, and then one line a row.
  bool converted = false;
  bool is_shard = false;  // one of several files of its split, so it may have no rows
  // Further columns, from its directories: "year=2020" gives each row the year 2020.
  std::vector<std::pair<std::string, std::string>> partitions = {};

  // Whether words such as NA are missing values, and not only empty cells.
  bool HasMissingWords(const OpenOptions& options) const {
    return !converted || options.na_is_missing;
  }
  // "/data/a.csv: line 7", or for a converted file "/data/a.parquet: row 5".
  std::string Where(int64_t line) const;
};

class Sheet {
 public:
  // `text` is decoded. A first row of numbers is the header if one of `known_names` is among them,
  // or with `reads_names` a word such as "label".
  static absl::StatusOr<Sheet> Parse(SheetFile file, std::string text,
                                     const std::vector<std::string>& known_names = {},
                                     bool reads_names = true);

  const SheetFile& file() const { return file_; }
  char delimiter() const { return delimiter_; }
  bool has_header() const { return !header_.cells.empty(); }
  bool header_is_guessed() const { return header_is_guessed_; }  // from a word in it
  bool has_rows() const { return has_rows_; }
  // The columns in the file itself. Those of its partitions follow them.
  size_t own_columns() const { return names_.size() - partition_cells_.size(); }
  // By column. Without a header they are "1", "2" and so on; in a header they may be "".
  const std::vector<std::string>& names() const { return names_; }
  // The column of that name; failing that, of that name in another letter case or spacing.
  std::optional<size_t> Find(const std::string& name) const;
  // "/data/a.csv: line 7, column price"
  std::string Where(int64_t line, size_t column) const;

  // No row has more cells than there are names. An error of `visit` ends the pass.
  absl::Status ForEachRow(absl::FunctionRef<absl::Status(const TableRow&)> visit) const;

 private:
  Sheet() = default;
  // `header` is null if there is none.
  void NameColumns(const TableRow* header, size_t width);

  SheetFile file_;
  std::string text_;
  char delimiter_ = ',';
  TableRow header_;  // without cells if there is none
  int64_t first_line_ = 0;
  bool header_is_guessed_ = false, has_rows_ = false;
  std::vector<std::string> names_;
  std::vector<std::string> partition_cells_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_SHEET_H_
