// SPDX-License-Identifier: Apache-2.0
//
// The bytes of a list of shards, which are all local or all remote.
// Thread-safety: thread-safe.
#ifndef GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_SOURCE_H_
#define GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_SOURCE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/open_data.h"
#include "worker/data/formats/webdataset/http_client.h"
#include "worker/data/formats/webdataset/tar.h"
#include "worker/data/formats/webdataset/waiting.h"

namespace gg {

class ShardSource {
 public:
  struct Shard {
    std::string name;      // for messages
    std::string identity;  // changes with the location and with the content
  };

  virtual ~ShardSource() = default;

  const std::vector<Shard>& shards() const { return shards_; }
  // Reads the shard once, front to back. Errors name it.
  virtual absl::Status Scan(size_t shard, TarReader::Visitor& visitor,
                            MayContinue may_continue) const = 0;
  // Exactly out.size() bytes. Errors as Dataset::Read, and those of `may_continue`.
  virtual absl::Status Read(size_t shard, uint64_t offset, absl::Span<uint8_t> out,
                            MayContinue may_continue) const = 0;

 protected:
  std::vector<Shard> shards_;
};

// Keeps a bounded number of files open. Shards named .gz or .tgz are unpacked into the cache.
absl::StatusOr<std::shared_ptr<const ShardSource>> OpenLocalShards(
    const std::vector<std::string>& paths, const OpenOptions& options);

// Keeps whole shards in the ShardCache while they fit, and reads the others by Range requests. If
// the server ignores Range, a read evicts other shards and downloads its own; `warnings` says so.
absl::StatusOr<std::shared_ptr<const ShardSource>> OpenRemoteShards(
    const std::vector<std::string>& urls, std::shared_ptr<HttpClient> http, int64_t cache_mib,
    const OpenOptions& options, std::vector<DataWarning>& warnings);

// Gives `reader` the parts of `file` that it needs.
absl::Status FeedTarFile(const DataFile& file, TarReader& reader, MayContinue may_continue);

// 128 bits of hash in hexadecimal, so that names in the cache are short and hold no secret.
std::string ShardDigest(absl::string_view text);

}  // namespace gg

#endif  // GOSSIPGRAD_WORKER_DATA_FORMATS_WEBDATASET_SHARD_SOURCE_H_
