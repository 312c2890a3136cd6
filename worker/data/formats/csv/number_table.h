// SPDX-License-Identifier: Apache-2.0
//
// Reads the sheets of one data set as rows of inputs and answers. The first sheet decides what the
// columns mean, and the others are matched to it by name. It touches no file.
// Errors: kInvalidArgument, with file, line and column. Thread-safety: a pure function.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_NUMBER_TABLE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_NUMBER_TABLE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/csv/column_roles.h"
#include "worker/data/formats/csv/sheet.h"

namespace gg {

struct TableRequest {
  ColumnRequest columns = {};
  bool answer_is_text = false;  // one column of answers is text, even if most cells are numbers
  bool empty_is_label_list = false;  // an empty text is a sample without labels
  bool skip_bad_rows = false;        // rows with a missing or wrong value are no error
};

// All but the values of the inputs.
struct NumberTable {
  struct Row {
    int64_t line;
    uint32_t sheet;
    SplitWord split;
  };

  std::vector<std::string> feature_names, answer_names;
  std::vector<Row> rows;
  std::vector<double> answers;            // row by row; with answer_texts, an index into those
  std::vector<std::string> answer_texts;  // distinct; none if the answers are numbers
  bool integer_features = false;
  uint64_t checksum = 0;  // of the inputs
  FoundData report;       // as ColumnRoles::report
};

// Passes the inputs of each row to `append`, as floats. At least one row is for training. A test
// sheet without answers is not used, with a warning.
absl::StatusOr<NumberTable> ReadNumberTable(const std::vector<Sheet>& sheets,
                                            const TableRequest& request, const OpenOptions& options,
                                            AppendBytes append);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_NUMBER_TABLE_H_
