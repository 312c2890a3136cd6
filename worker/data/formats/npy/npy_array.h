// SPDX-License-Identifier: Apache-2.0
//
// The arrays that lie at a path, and the rows of one.
// Thread-safety: an NpyArray is immutable.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_ARRAY_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_ARRAY_H_

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/npy/npy_header.h"
#include "worker/data/formats/npy/zip.h"
#include "worker/data/formats/open_data.h"

namespace gg {

struct ArrayLocation {
  std::string path;
  std::string subdirectory;         // "train"; "" for a file directly at the job's path
  std::optional<ZipMember> member;  // of an .npz file

  // For messages: "/data/x.npy", "/data/mnist.npz: x_train".
  std::string Name() const;
  // Without directory and extension: "x", "x_train".
  std::string Stem() const;
};

// Of one file, or of a directory and its split subdirectories, sorted by path. kNotFound: none.
absl::StatusOr<std::vector<ArrayLocation>> ListArrays(const std::string& path,
                                                      const OpenOptions& options);

// It has at least one row, and a row has at least one value and at most kMaxRecordBytes.
class NpyArray {
 public:
  // An array that is deflated or in Fortran order is rewritten once, as a CachedFile.
  static absl::StatusOr<NpyArray> Open(const ArrayLocation& location, const OpenOptions& options);

  const std::string& name() const { return name_; }
  const NpyHeader& header() const { return header_; }
  int64_t rows() const { return header_.shape[0]; }
  // Whole rows from row `first` on, as stored but in C order. Errors as Dataset::Read.
  absl::Status ReadRows(int64_t first, absl::Span<uint8_t> out) const;

 private:
  NpyArray() = default;
  absl::Status Load(const ArrayLocation& location, const OpenOptions& options);
  absl::Status WriteInRowOrder(AppendBytes append, const OpenOptions& options) const;

  std::string name_;
  NpyHeader header_;
  std::shared_ptr<const DataFile> file_;
  uint64_t offset_ = 0;                          // of the values in file_
  std::optional<std::array<int64_t, 3>> stamp_;  // size and time of file_, unless it is a copy
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_NPY_NPY_ARRAY_H_
