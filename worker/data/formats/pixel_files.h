// SPDX-License-Identifier: Apache-2.0
//
// What IDX and CIFAR share: records of one length, read in place from files that were checked once.
// Thread-safety: as Dataset and CachedFile.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_PIXEL_FILES_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_PIXEL_FILES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "core/hasher.h"
#include "worker/data/dataset.h"
#include "worker/data/formats/byte_stream.h"
#include "worker/data/formats/cache_file.h"

namespace gg {

struct CheckedFile {
  std::shared_ptr<const DataFile> content;  // the file, or its unpacked copy and a trailer
  std::vector<uint8_t> summary;             // what `check` returned
};

// `check` reads the whole content; it runs once for each `format` and version of the file. That
// version is added to `versions`. Errors: those of DataFile::Open, CachedFile and `check`.
absl::StatusOr<CheckedFile> OpenChecked(
    const std::string& path, absl::string_view format, const OpenOptions& options, Hasher& versions,
    absl::FunctionRef<absl::StatusOr<std::vector<uint8_t>>(ByteStream&)> check);

struct PixelFiles final : Dataset {
  struct File {
    std::string path;
    std::shared_ptr<const DataFile> content;
  };
  std::vector<File> files;  // with equally many samples each
  std::vector<uint8_t> labels;
  uint64_t first_byte = 0, stride = 0;  // of the samples' pixels in a file
  bool interleaved = false;             // stored as (H,W,C)

  int64_t size() const override { return static_cast<int64_t>(labels.size()); }
  int32_t label(int64_t i) const override { return labels[static_cast<size_t>(i)]; }
  absl::Status Read(int64_t i, std::vector<uint8_t>& record) const override;
  std::string Name(int64_t i) const override;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_PIXEL_FILES_H_
