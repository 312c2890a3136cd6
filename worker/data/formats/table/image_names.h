// SPDX-License-Identifier: Apache-2.0
//
// Finds the image that a cell of a table names. The cell may lack directories, the extension or
// leading zeros, differ in letter case, or be a path of another machine. Only the given images are
// ever found, whatever the cell says. Thread-safety: thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_IMAGE_NAMES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_IMAGE_NAMES_H_

#include <array>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/data/formats/found_data.h"

namespace gg {

struct NamedImage {
  std::string path;
  SplitWord split = SplitWord::kNone;  // that its directories name
};

// What tells images of one name apart.
struct CellContext {
  absl::string_view directory;  // of the table
  SplitWord split = SplitWord::kNone;
  absl::string_view label = {};
};

class ImageNames {
 public:
  explicit ImageNames(std::vector<NamedImage> images);

  size_t size() const { return images_.size(); }
  const NamedImage& operator[](size_t i) const { return images_[i]; }

  bool Has(absl::string_view cell) { return !Matches(cell).empty(); }
  // None: it is missing. Several: it is ambiguous. Of files with equal content, the first counts.
  std::vector<size_t> Find(absl::string_view cell, const CellContext& context);

 private:
  using Key = std::pair<uint64_t, size_t>;  // the hash of a path's last components, and the image
  static constexpr size_t kMaxComponents = 4;

  absl::Span<const Key> Matches(absl::string_view cell);

  const std::vector<NamedImage> images_;
  std::array<std::vector<Key>, kMaxComponents> keys_;  // sorted when first needed
  std::set<std::string> parents_;                      // names of directories that hold images
  std::set<SplitWord> splits_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_TABLE_IMAGE_NAMES_H_
