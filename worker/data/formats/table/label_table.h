// SPDX-License-Identifier: Apache-2.0
//
// What one table says about images: their labels, their splits, or both.
// Thread-safety: as ImageNames.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_LABEL_TABLE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_LABEL_TABLE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "worker/data/formats/table/image_names.h"

namespace gg {

// What a row may say of its image.
enum class RowAnswers {
  kOneClass,
  kAny,     // also a fraction, a list, or the values of several columns as the list "[1, 0, 1]"
  kLabels,  // likewise; an empty cell is an empty list, and an image may have a row for each label
};

// How all tables of a data set are read. The first three members are those of DataSpec.
struct TableRules {
  std::string encoding = {};
  std::vector<std::string> answer_columns = {};
  std::string split_column = {};
  bool reads_names = true;  // headers such as "label" and "is_valid" give a column its role
  bool one_hot = false;     // several answer_columns mark one class
};

struct TableFile {
  std::string path;
  std::string column = {};             // of the labels; "": the table must tell
  SplitWord split = SplitWord::kNone;  // that its name, its directory or the job gives it
  bool named_by_job = false;
  RowAnswers answers = RowAnswers::kOneClass;
  TableRules rules = {};

  // "data.path" or "data.test_path": the field that would name it.
  absl::string_view field() const { return IsEvaluation(split) ? "data.test_path" : "data.path"; }
};

struct LabelTable {
  struct Row {
    int64_t line;
    size_t image;
    std::string label;  // "": none
    SplitWord split;
  };
  TableFile file;
  std::vector<Row> rows = {};
  std::vector<SkippedFile> missing = {};  // rows that name no image
  // Why the rows have no labels although the table may hold some. Its splits are valid.
  absl::Status label_problem = {};
  std::vector<std::string> choices = {};  // the columns that may hold the labels
  std::string label_header = {};
  std::vector<std::string> label_columns = {};  // whose cells are the labels; none if one-hot
  std::string split_problem = {};               // why its column of splits is not used
  // As in OpenedData. Where the rules name other columns, these are empty.
  std::vector<std::string> answer_columns = {};
  std::string split_column = {};
  bool has_labels = false, labels_named = false;
};

// `text` is decoded. kNotFound: it names none of `images`. kInvalidArgument: with file and line.
absl::StatusOr<LabelTable> ParseLabelTable(const TableFile& file, absl::string_view text,
                                           ImageNames& images);

// One spelling for each whole number, so that "007" and "7.0" are the label "7".
std::string CanonicalLabel(absl::string_view label);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_LABEL_TABLE_H_
