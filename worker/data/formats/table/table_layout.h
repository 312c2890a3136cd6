// SPDX-License-Identifier: Apache-2.0
//
// Tells from the first rows of a table how to read it: which delimiter yields names of images, where
// the header is, and which columns hold labels and splits. Thread-safety: as ImageNames.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_LAYOUT_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_LAYOUT_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "worker/data/formats/table/image_names.h"
#include "worker/data/formats/table/label_table.h"
#include "worker/data/formats/table/text_table.h"

namespace gg {

struct TableLayout {
  char delimiter = ',';
  TableRow header;  // without cells if there is none
  size_t width = 0;
  size_t file = 0;
  std::optional<size_t> split;
  bool split_named = false;  // by the job or the header, since its cells do not show what it is
  bool numbered_splits = false, flagged_splits = false;
  std::vector<size_t> labels;  // several: one-hot, or marks or numbers
  bool labels_named = false;   // by the job or the header, and not merely the column that is left
  bool labels_stated = false;  // by the job
  bool labels_are_marks = false;  // so an empty cell among them is a 0
  std::vector<size_t> choices;    // without `labels`: the columns that may hold them, text first
  std::vector<TableRow> head;     // the first rows that name images

  std::string NameOf(size_t column) const;  // its header, or its number from 1
  // Joins the words of names and labels in a list that spaces separate.
  void JoinWords(TableRow& row) const;
  SplitWord SplitOf(const TableRow& row) const;
};

// file.column is the name or number of the label column, or "". Unless a row has one class, it may
// be several with commas between them. kNotFound: no column names images. kInvalidArgument: several
// do, or there is no such column.
absl::StatusOr<TableLayout> FindLayout(absl::string_view text, const TableFile& file,
                                       ImageNames& images);

// Whether a column of that name may hold files: "image", "file_name", "id".
bool IsFileHeader(absl::string_view header);

// A number, also with a decimal comma.
std::optional<double> NumberIn(absl::string_view cell);
// 0 and 1, or false and true.
std::optional<bool> FlagIn(absl::string_view cell);
// The same, and as people mark cells: yes and no, or an x.
std::optional<bool> MarkIn(absl::string_view cell);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_LAYOUT_H_
