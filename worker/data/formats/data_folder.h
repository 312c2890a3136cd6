// SPDX-License-Identifier: Apache-2.0
//
// Finds the files of a data set in the folder that the job names.
// Thread-safety: pure functions of the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_DATA_FOLDER_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_DATA_FOLDER_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace gg {

// What a split is made of.
struct DataFiles {
  std::vector<std::string> names;  // each also with ".gz" behind it
  absl::string_view remedy;        // what to do where one is missing
};

// "is empty", or "holds " and the first names in alphabetical order.
std::string DescribeContent(const std::string& folder);

// kNotFound: says what was looked for and what lies there instead, and closes with the remedy.
absl::Status MissingDataFile(const std::string& folder, absl::string_view name,
                             absl::string_view remedy);

// The paths of `files` in `folder`, in their order, or MissingDataFile.
absl::StatusOr<std::vector<std::string>> FindDataFiles(const std::string& folder,
                                                       const DataFiles& files);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_DATA_FOLDER_H_
