// SPDX-License-Identifier: Apache-2.0
//
// Which of a download's tables count, and which of those give the labels. Downloads also hold boxes,
// folds, credits and lists of other tasks. Thread-safety: as ImageNames.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_CHOICE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_CHOICE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/formats/table/label_table.h"

namespace gg {

struct ChosenTables {
  std::vector<LabelTable> tables;  // those that the job names come first
  bool label_training = false;     // one of them labels training images
  // Why a table that may hold the labels gives none, why one of the test split does, and why a
  // file is no table of these images.
  absl::Status problem, test_problem, unrelated;
  FoundData report;  // warnings
};

// `classes` counts the directories that look like classes. Errors: those of a table that the job
// names.
absl::StatusOr<ChosenTables> ChooseTables(const std::vector<TableFile>& files, size_t classes,
                                          ImageNames& images);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_CHOICE_H_
