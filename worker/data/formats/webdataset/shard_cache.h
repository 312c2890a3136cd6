// SPDX-License-Identifier: Apache-2.0
//
// Whole copies of remote shards in a directory that the processes of a machine share. Its files
// never total more than the limit: a download reserves its full size first, and a copy that is
// being read is not evicted. The locks are flock(2) locks, so they end with their process.
// Thread-safety: thread-safe; a ShardDownload is thread-compatible.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_CACHE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_CACHE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/webdataset/waiting.h"

namespace gg {

// Room for one download. Unless Commit succeeds, the destructor gives it back.
class ShardDownload {
 public:
  explicit ShardDownload(std::unique_ptr<const DataFile> part) : part_(std::move(part)) {}
  ~ShardDownload();

  // Both: kFailedPrecondition if the cache cannot be written.
  absl::Status Write(uint64_t offset, absl::Span<const uint8_t> bytes);
  // Publishes the copy, and returns it as Find does.
  absl::StatusOr<std::unique_ptr<const DataFile>> Commit();

 private:
  std::unique_ptr<const DataFile> part_;
};

class ShardCache {
 public:
  struct Reservation {
    std::unique_ptr<ShardDownload> download;  // null: none was made
    bool full = false;  // false without a download: the shard is there, or on its way
  };
  using MayEvict = absl::FunctionRef<bool(const std::string& name)>;

  // Uses cache_dir + "/shards", and evicts what exceeds the limit. If cache_dir is "" or cannot be
  // written, a `required` cache lies in a temporary directory, and any other holds nothing.
  static absl::StatusOr<std::unique_ptr<ShardCache>> Open(const std::string& cache_dir,
                                                          uint64_t limit_bytes, bool required,
                                                          MayContinue may_continue);
  ShardCache(const ShardCache&) = delete;
  ShardCache& operator=(const ShardCache&) = delete;
  ~ShardCache();

  // The name of a copy. `identity` consists of letters and digits and changes with the content.
  static std::string NameOf(const std::string& identity, uint64_t size);

  // Null if there is no copy. It counts as used, and stays in the cache while it is open.
  std::unique_ptr<const DataFile> Find(const std::string& name) const;

  // Makes room by evicting the least recently used of the copies that `may_evict` accepts.
  // kFailedPrecondition: the cache cannot be written, or the disk is full.
  absl::StatusOr<Reservation> Reserve(const std::string& name, MayEvict may_evict,
                                      MayContinue may_continue) const;

 private:
  ShardCache(std::string directory, uint64_t limit_bytes, bool temporary)
      : directory_(std::move(directory)), limit_bytes_(limit_bytes), temporary_(temporary) {}

  absl::StatusOr<std::unique_ptr<const DataFile>> LockDirectory(MayContinue may_continue) const;
  // With the directory locked. Whether `bytes` more fit afterwards.
  bool MakeRoom(uint64_t bytes, MayEvict may_evict) const;

  const std::string directory_;  // ends in a slash; "" = no cache
  const uint64_t limit_bytes_;
  const bool temporary_;
};

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_CACHE_H_
