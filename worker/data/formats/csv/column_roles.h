// SPDX-License-Identifier: Apache-2.0
//
// Which columns of a table are the inputs and which the answer (docs/formats/datasets.md#csv).
// Errors: kInvalidArgument, with the file. Thread-safety: a pure function.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_COLUMN_ROLES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_COLUMN_ROLES_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/formats/csv/column_profile.h"
#include "worker/data/formats/csv/sheet.h"

namespace gg {

// What the meaning of a column's name, such as "id" or "label", may decide.
enum class ColumnNames {
  kIgnored,  // nothing
  kChecked,  // nothing, and the table is refused if kStored would read other columns
  kGuessed,  // all that the request leaves open
  kStored,   // likewise, but index_columns are ordinary ones, as for the checkpoints of 0.6.0
};

struct ColumnRequest {
  bool wants_features = true;
  bool wants_answers = true;
  ColumnNames names = ColumnNames::kGuessed;
  std::string answer = {};                      // as after the # of data.path; it wins
  std::vector<std::string> answers = {};        // data.answer_columns; none: the table tells
  std::vector<std::string> ignored = {};        // data.ignored_columns
  std::vector<std::string> features = {};       // exactly these; none: the table tells
  std::vector<std::string> known_answers = {};  // as OpenOptions::answer_names
  std::vector<std::string> class_columns = {};  // those that the format declares as classes
  std::vector<std::string> index_columns = {};  // those that it declares as the index
};

struct ColumnRoles {
  std::vector<size_t> features, answers;
  std::optional<size_t> split;  // it holds "train" and "test"
  FoundData report;             // warnings, skipped columns, and the fields for a job
};

// `test` is a sheet of another split, or null. The one column that it lacks may be the answer.
absl::StatusOr<ColumnRoles> AssignColumnRoles(const Sheet& sheet,
                                              const std::vector<ColumnProfile>& profiles,
                                              const Sheet* test, const ColumnRequest& request);

// The columns of `sheet` with these names. A sheet without a header that is just as wide has them
// in this order.
absl::StatusOr<std::vector<size_t>> FindColumns(const Sheet& sheet,
                                                const std::vector<std::string>& names);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_COLUMN_ROLES_H_
