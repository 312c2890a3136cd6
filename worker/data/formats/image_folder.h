// SPDX-License-Identifier: Apache-2.0
//
// The format image-folder: a directory of images for each class, read in place.
// Errors: as OpenData. Thread-safety: a pure function of its arguments and the file system.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_IMAGE_FOLDER_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_IMAGE_FOLDER_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/formats/class_tree.h"
#include "worker/data/formats/found_data.h"

namespace gg {

// Directories that hold class directories.
struct ImageFolderPaths {
  std::string train;
  std::vector<std::string> tests;     // the first with labels is the test split
  bool test_required = false;         // the job names it, so it is an error if it has no labels
  std::vector<std::string> unused;    // other directories of images beside the splits
  std::vector<std::string> searched;  // where tables of labels may lie
};

absl::StatusOr<FoundData> OpenImageFolder(const ImageFolderPaths& paths,
                                          const OpenOptions& options);

// Sets the splits and the fingerprint of `found`. `classes` has those of both, in the order of their
// labels. A `test` without classes stands for none.
absl::Status SetImageSplits(ClassTree train, ClassTree test,
                            const std::vector<std::string>& classes, FoundData& found);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_IMAGE_FOLDER_H_
