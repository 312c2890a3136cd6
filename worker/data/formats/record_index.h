// SPDX-License-Identifier: Apache-2.0
//
// Where each image of a split lies, and its label. The index is a flat cached file that is mapped
// into memory, so the workers of a machine share it and opening it parses nothing.
// Thread-safety: a RecordIndex is immutable; the builder is thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_RECORD_INDEX_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_RECORD_INDEX_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/data/formats/open_data.h"

namespace gg {

struct IndexEntry {
  absl::string_view name;  // relative path, or name of the tar member
  int32_t label = 0;
  uint32_t shard = 0;   // webdataset: which file ...
  uint64_t offset = 0;  // ... and where in it
  uint32_t length = 0;
};

class IndexBuilder {
 public:
  virtual ~IndexBuilder() = default;
  virtual void Add(const IndexEntry& entry) = 0;  // copies the name
  virtual void Skip(std::string name, std::string reason) = 0;
  // Free text of the format's own, such as class names.
  virtual void SetNotes(std::vector<std::string> notes) = 0;
};

class RecordIndex {
 public:
  // As CachedFile; a cached index that is corrupt is built again.
  static absl::StatusOr<std::shared_ptr<const RecordIndex>> Cached(
      const OpenOptions& options, absl::string_view key, absl::string_view version,
      absl::FunctionRef<absl::Status(IndexBuilder&)> build);
  // The same, but a cached index is also built again if `current` refuses it.
  static absl::StatusOr<std::shared_ptr<const RecordIndex>> Cached(
      const OpenOptions& options, absl::string_view key, absl::string_view version,
      absl::FunctionRef<absl::Status(IndexBuilder&)> build,
      absl::FunctionRef<bool(const RecordIndex&)> current);
  // For fuzzing: the content of an index file, which must outlive the result. Its last 8 bytes are
  // the Hasher's value of all before them. kDataLoss: corrupt.
  static absl::StatusOr<std::shared_ptr<const RecordIndex>> Parse(absl::Span<const uint8_t> file);
  virtual ~RecordIndex() = default;

  virtual int64_t size() const = 0;
  virtual IndexEntry entry(int64_t i) const = 0;  // the name lives as long as the index
  virtual uint64_t checksum() const = 0;          // of the entries, in their order
  // entry(i).name without the mapping, which random access would soon make wholly resident.
  virtual std::string ReadName(int64_t i) const = 0;
  virtual const std::vector<std::string>& notes() const = 0;
  virtual int64_t skipped_count() const = 0;
  virtual const std::vector<SkippedFile>& skipped() const = 0;  // the first kMaxSkippedListed
  // Gives the mapped pages back to the system; call it after a pass over all entries.
  virtual void ReleasePages() const = 0;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_RECORD_INDEX_H_
