// SPDX-License-Identifier: Apache-2.0
//
// Finds and reads the files that may hold labels or splits of images.
// Thread-safety: functions of their arguments and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_FILES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_FILES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/formats/table/label_table.h"

namespace gg {

// The tables in `directories` and in their directories of annotations, each once. `top` holds all
// of them; its own name says nothing about splits.
std::vector<TableFile> FindTables(const std::string& top,
                                  const std::vector<std::string>& directories);

// Errors: those of DataFile::Open and ParseLabelTable.
absl::StatusOr<LabelTable> ReadLabelTable(const TableFile& file, ImageNames& images);

// The decoded text. Errors: those of DataFile::Open and DecodeText; kInvalidArgument: larger than
// 1 GiB.
absl::StatusOr<std::string> ReadTableText(const std::string& path, const std::string& encoding);

// By the name of the file, or else of its directories.
SplitWord SplitOfTable(absl::string_view path);

// Whether the name of a file suggests labels or a split.
bool IsAnnotationName(absl::string_view name);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_TABLE_FILES_H_
