// SPDX-License-Identifier: Apache-2.0
#include <unistd.h>
#include <xxhash.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "core/clock.h"
#include "core/spec/data_paths.h"
#include "core/status.h"
#include "worker/data/formats/webdataset/shard_cache.h"
#include "worker/data/formats/webdataset/shard_source.h"

namespace gg {
namespace {

// A shard that indexing has not left in the cache is downloaded at this read, so that a look at a
// few records downloads none.
constexpr int64_t kReadsBeforeDownload = 100;
constexpr absl::Duration kOtherDownloadTimeout = absl::Minutes(30);

uint64_t WholeMib(uint64_t bytes) {
  return (bytes + (1 << 20) - 1) >> 20;
}

class RemoteShards final : public ShardSource {
 public:
  RemoteShards(std::vector<RemoteFile> files, std::shared_ptr<HttpClient> http,
               std::unique_ptr<ShardCache> cache)
      : files_(std::move(files)),
        http_(std::move(http)),
        cache_(std::move(cache)),
        misses_(files_.size()) {
    // Tar pads its files, so the length alone does not show that an earlier copy is still valid.
    const std::string unique = absl::StrCat(getpid(), " ", absl::ToUnixNanos(RealClock().Now()));
    for (const RemoteFile& file : files_) {
      const std::string version = file.validator.empty() ? unique : file.validator;
      shards_.push_back({DisplayPath(file.url),
                         ShardCache::NameOf(ShardDigest(file.url + "\n" + version), file.size)});
      own_.insert(shards_.back().identity);
    }
  }

  absl::Status Scan(size_t shard, TarReader::Visitor& visitor,
                    MayContinue may_continue) const override {
    const RemoteFile& file = files_[shard];
    TarReader reader(shards_[shard].name, file.size, visitor);
    if (const auto copy = cache_->Find(shards_[shard].identity)) {
      GG_RETURN_IF_ERROR(FeedTarFile(*copy, reader, may_continue));
      return reader.Finish();
    }
    const auto download = ReserveIfItFits(shard, may_continue);
    const auto take = [&](uint64_t offset, absl::Span<const uint8_t> bytes) {
      if (download != nullptr) GG_RETURN_IF_ERROR(download->Write(offset, bytes));
      return reader.Feed(offset, bytes);
    };
    GG_RETURN_IF_ERROR(http_->Fetch(file, 0, file.size, may_continue, take));
    GG_RETURN_IF_ERROR(reader.Finish());
    return download != nullptr ? download->Commit().status() : absl::OkStatus();
  }

  absl::Status Read(size_t shard, uint64_t offset, absl::Span<uint8_t> out,
                    MayContinue may_continue) const override {
    absl::Status status = ReadOrFetch(shard, offset, out, may_continue);
    if (status.ok()) return status;
    GG_RETURN_IF_ERROR(may_continue());
    return absl::FailedPreconditionError(status.message());
  }

 private:
  using Copy = std::unique_ptr<const DataFile>;

  absl::Status ReadOrFetch(size_t shard, uint64_t offset, absl::Span<uint8_t> out,
                           MayContinue may_continue) const {
    Copy copy = cache_->Find(shards_[shard].identity);
    if (copy == nullptr && !files_[shard].ranges) {
      GG_ASSIGN_OR_RETURN(copy, EvictAndDownload(shard, may_continue));
    } else if (copy == nullptr && ++misses_[shard] == kReadsBeforeDownload) {
      if (const auto download = ReserveIfItFits(shard, may_continue)) {
        GG_ASSIGN_OR_RETURN(copy, Download(shard, *download, may_continue));
      }
    }
    if (copy != nullptr) return Annotate(copy->ReadAt(offset, out), copy->name());
    return http_->Fetch(files_[shard], offset, out.size(), may_continue,
                        [&](uint64_t at, absl::Span<const uint8_t> bytes) {
                          std::copy(bytes.begin(), bytes.end(), out.begin() + (at - offset));
                          return absl::OkStatus();
                        });
  }

  // Evicts only shards of other data sets: under random reads, one of its own is as good as another.
  // Null also if the cache cannot be written, because the caller can do without.
  std::unique_ptr<ShardDownload> ReserveIfItFits(size_t shard, MayContinue may_continue) const {
    if (files_[shard].size >= too_large_) return nullptr;
    auto reservation = cache_->Reserve(
        shards_[shard].identity, [&](const std::string& name) { return !own_.contains(name); },
        may_continue);
    if (!reservation.ok() || reservation->full) too_large_ = files_[shard].size;
    return reservation.ok() ? std::move(reservation->download) : nullptr;
  }

  absl::StatusOr<Copy> EvictAndDownload(size_t shard, MayContinue may_continue) const {
    const std::string& name = shards_[shard].identity;
    for (const absl::Time end = RealClock().Now() + kOtherDownloadTimeout;
         RealClock().Now() < end;) {
      GG_ASSIGN_OR_RETURN(const auto reservation,
                          cache_->Reserve(
                              name, [](const std::string&) { return true; }, may_continue));
      if (reservation.download != nullptr) {
        return Download(shard, *reservation.download, may_continue);
      }
      GG_RETURN_IF_ERROR(PauseFor(absl::Milliseconds(10), may_continue));
      if (Copy copy = cache_->Find(name)) return copy;
    }
    return absl::FailedPreconditionError(
        absl::StrCat(shards_[shard].name, ": other downloads have occupied the shard cache for ",
                     absl::FormatDuration(kOtherDownloadTimeout), "; raise data.cache_mib"));
  }

  absl::StatusOr<Copy> Download(size_t shard, ShardDownload& download,
                                MayContinue may_continue) const {
    GG_RETURN_IF_ERROR(http_->Fetch(files_[shard], 0, files_[shard].size, may_continue,
                                    [&](uint64_t offset, absl::Span<const uint8_t> bytes) {
                                      return download.Write(offset, bytes);
                                    }));
    return download.Commit();
  }

  const std::vector<RemoteFile> files_;
  const std::shared_ptr<HttpClient> http_;
  const std::unique_ptr<ShardCache> cache_;
  std::set<std::string> own_;  // the names of the shards in the cache
  mutable std::vector<std::atomic<int64_t>> misses_;
  mutable std::atomic<uint64_t> too_large_ = UINT64_MAX;  // a size that has found no room
};

}  // namespace

std::string ShardDigest(absl::string_view text) {
  const XXH128_hash_t hash = XXH3_128bits(text.data(), text.size());
  return absl::StrCat(absl::Hex(hash.high64, absl::kZeroPad16),
                      absl::Hex(hash.low64, absl::kZeroPad16));
}

absl::StatusOr<std::shared_ptr<const ShardSource>> OpenRemoteShards(
    const std::vector<std::string>& urls, std::shared_ptr<HttpClient> http, int64_t cache_mib,
    const OpenOptions& options, std::vector<DataWarning>& warnings) {
  std::vector<RemoteFile> files(urls.size());
  GG_RETURN_IF_ERROR(ForEachInParallel(urls.size(), kConcurrentShards, options.may_continue,
                                       [&](size_t i, MayContinue may_continue) -> absl::Status {
                                         GG_ASSIGN_OR_RETURN(files[i],
                                                             http->Stat(urls[i], may_continue));
                                         return absl::OkStatus();
                                       }));
  const uint64_t limit = static_cast<uint64_t>(std::clamp<int64_t>(cache_mib, 0, 1LL << 40)) << 20;
  uint64_t required = 0;  // by shards that can only be fetched whole
  for (const RemoteFile& file : files) {
    if (file.ranges) continue;
    required += file.size;
    if (file.size > limit) {
      return absl::InvalidArgumentError(absl::StrCat(
          DisplayPath(file.url), ": the shard has ", WholeMib(file.size),
          " MiB, data.cache_mib is ", cache_mib,
          ", and the server ignores Range requests; raise data.cache_mib, write smaller shards, or "
          "use a server that supports Range"));
    }
  }
  if (required > limit) {
    warnings.push_back(
        {"spec.data.cache_mib",
         absl::StrCat("the shards have ", WholeMib(required), " MiB, the cache has ", cache_mib,
                      " MiB, and the server ignores Range requests, so reading one sample may "
                      "download a whole shard"),
         absl::StrCat("set data.cache_mib to ", WholeMib(required),
                      " or more, or use a server that supports Range")});
  }
  GG_ASSIGN_OR_RETURN(
      auto cache, ShardCache::Open(options.cache_dir, limit, required > 0, options.may_continue));
  return std::make_shared<RemoteShards>(std::move(files), std::move(http), std::move(cache));
}

}  // namespace gg
