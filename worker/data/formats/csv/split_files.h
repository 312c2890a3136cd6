// SPDX-License-Identifier: Apache-2.0
//
// Finds the CSV or Parquet files of a data set, and their splits, by their names.
// Errors: as OpenData. Thread-safety: functions of their arguments and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_SPLIT_FILES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_SPLIT_FILES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "core/spec/job_spec.h"
#include "worker/data/formats/csv/sheet.h"

namespace gg {

enum class TableKind { kCsv, kParquet };

// The files of that kind in `directory` and in its directories that are named for splits or
// as KEY=VALUE, sorted. Their split is kNone where no name tells it.
std::vector<SheetFile> ListTableFiles(const std::string& directory, TableKind kind);

struct SplitFiles {
  std::vector<SheetFile> files;  // those for training come first; no split is kNone
  std::string column;            // after the # of the path
  std::vector<DataWarning> warnings;
};

// spec.path and spec.test_path are each a directory or a file. A numbered Parquet file brings the
// other shards of its split; any other shard gets a warning. A training file brings its test split,
// unless `options` only evaluates.
absl::StatusOr<SplitFiles> FindSplitFiles(const DataSpec& spec, TableKind kind,
                                          const OpenOptions& options);

// The files at `paths`, or in them, for a model to predict, with the partitions that are among its
// features.
std::vector<SheetFile> InputFiles(const std::vector<std::string>& paths, TableKind kind,
                                  const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_CSV_SPLIT_FILES_H_
