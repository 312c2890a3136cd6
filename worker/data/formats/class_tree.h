// SPDX-License-Identifier: Apache-2.0
//
// The index of one split of an image folder, in the order of torchvision's ImageFolder. It is cached
// until one of the directories changes. Thread-safety: as RecordIndex.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_CLASS_TREE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_CLASS_TREE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "worker/data/formats/open_data.h"
#include "worker/data/formats/record_index.h"

namespace gg {

struct ClassTree {
  std::string root;
  std::shared_ptr<const RecordIndex> index;  // names are relative to `root`
  std::vector<std::string> classes;          // directories with samples, in byte order
  std::vector<int64_t> class_ends;           // for each, the entry after its last
  std::vector<std::string> empty_classes;
  // Among the skipped files: images directly in `root`, and those of a kind without a decoder.
  int64_t loose_images = 0, unreadable_images = 0;
  // Those in classes that are neither these nor documents, and the first of them with its reason.
  int64_t other_files = 0;
  std::string other_file, unreadable_image;
  std::vector<std::string> subdirectories;  // of the classes, relative to `root`
};

// Errors: a directory that cannot be listed; those of CachedFile.
absl::StatusOr<ClassTree> IndexClassTree(const std::string& root, const OpenOptions& options);

// The same with the images directly in `root`. Only `root` and `index` have a meaning.
absl::StatusOr<ClassTree> IndexAllImages(const std::string& root, const OpenOptions& options);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_CLASS_TREE_H_
