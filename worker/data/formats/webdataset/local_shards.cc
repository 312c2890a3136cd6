// SPDX-License-Identifier: Apache-2.0
#include <sys/resource.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "core/sync.h"
#include "worker/data/formats/byte_stream.h"
#include "worker/data/formats/cache_file.h"
#include "worker/data/formats/found_data.h"
#include "worker/data/formats/webdataset/shard_source.h"

namespace gg {
namespace {

// Their unpacked copies stay open, because they may be temporary files.
constexpr size_t kMaxCompressedShards = 256;

size_t MaxOpenShards() {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  return std::clamp<size_t>(limit.rlim_cur / 8, 1, 1024);
}

// Unlike DataFile::version(), it survives a chmod or a new hard link, which must not end a job.
std::array<int64_t, 3> ContentStamp(const DataFile& file) {
  struct stat info {};
  fstat(file.descriptor(), &info);
  return {info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec};
}

absl::Status GunzipShard(const std::shared_ptr<const DataFile>& file, AppendBytes append,
                         MayContinue may_continue) {
  constexpr size_t kBlock = 512;  // a tar archive consists of whole blocks
  GG_ASSIGN_OR_RETURN(const auto stream, ByteStream::OverFile(file));
  std::vector<uint8_t> buffer(512 * kBlock);
  for (size_t filled = 0;; filled += kBlock) {
    GG_ASSIGN_OR_RETURN(const bool at_end, stream->AtEnd());
    if (at_end || filled == buffer.size()) {
      GG_RETURN_IF_ERROR(append(absl::MakeConstSpan(buffer).first(std::exchange(filled, 0))));
      if (at_end) return absl::OkStatus();
      GG_RETURN_IF_ERROR(may_continue());
    }
    GG_RETURN_IF_ERROR(stream->Read(absl::MakeSpan(buffer).subspan(filled, kBlock), "tar block"));
  }
}

class LocalShards final : public ShardSource {
 public:
  absl::Status Add(const std::string& path, const OpenOptions& options) {
    GG_ASSIGN_OR_RETURN(const auto file, DataFile::Open(path));
    const std::string version = file->version();
    shards_.push_back({PrintableText(path), absl::StrCat(path, "\n", version)});
    std::shared_ptr<const DataFile> unpacked;
    if (absl::EndsWithIgnoreCase(path, ".gz") || absl::EndsWithIgnoreCase(path, ".tgz")) {
      if (++compressed_ > kMaxCompressedShards) {
        return absl::InvalidArgumentError(
            absl::StrCat(shards_.back().name, ": more than ", kMaxCompressedShards,
                         " shards are compressed; decompress them with gunzip"));
      }
      GG_ASSIGN_OR_RETURN(unpacked,
                          CachedFile(options, "gunzip " + path, version, [&](AppendBytes append) {
                            return GunzipShard(file, append, options.may_continue);
                          }));
    }
    files_.push_back({path, ContentStamp(*file), std::move(unpacked)});
    return absl::OkStatus();
  }

  absl::Status Scan(size_t shard, TarReader::Visitor& visitor,
                    MayContinue may_continue) const override {
    GG_ASSIGN_OR_RETURN(const auto file, FileOf(shard));
    TarReader reader(shards_[shard].name, file->size(), visitor);
    GG_RETURN_IF_ERROR(FeedTarFile(*file, reader, may_continue));
    GG_RETURN_IF_ERROR(CheckUnchanged(shard, *file));
    return reader.Finish();
  }

  absl::Status Read(size_t shard, uint64_t offset, absl::Span<uint8_t> out,
                    MayContinue) const override {
    GG_ASSIGN_OR_RETURN(const auto file, FileOf(shard));
    absl::Status status = file->ReadAt(offset, out);
    GG_RETURN_IF_ERROR(CheckUnchanged(shard, *file));
    return status;
  }

 private:
  struct File {
    std::string path;
    std::array<int64_t, 3> stamp;
    std::shared_ptr<const DataFile> unpacked;
  };
  struct Slot {
    size_t shard = 0;
    std::shared_ptr<const DataFile> file;
  };

  // Reads are random, so a slot per residue hits as often as any eviction order would.
  absl::StatusOr<std::shared_ptr<const DataFile>> FileOf(size_t shard) const {
    if (files_[shard].unpacked != nullptr) return files_[shard].unpacked;
    {
      MutexLock lock(&mu_);
      const Slot& slot = slots_[shard % slots_.size()];
      if (slot.file != nullptr && slot.shard == shard) return slot.file;
    }
    auto file = DataFile::Open(files_[shard].path);
    if (!file.ok()) return absl::FailedPreconditionError(file.status().message());
    MutexLock lock(&mu_);
    slots_[shard % slots_.size()] = {shard, *file};
    return file;
  }

  absl::Status CheckUnchanged(size_t shard, const DataFile& file) const {
    if (files_[shard].unpacked != nullptr || ContentStamp(file) == files_[shard].stamp) {
      return absl::OkStatus();
    }
    return absl::FailedPreconditionError(absl::StrCat(
        shards_[shard].name, ": the file changed while it was in use; start the job again"));
  }

  std::vector<File> files_;
  size_t compressed_ = 0;
  mutable Mutex mu_;
  mutable std::vector<Slot> slots_ ABSL_GUARDED_BY(mu_) = std::vector<Slot>(MaxOpenShards());
};

}  // namespace

absl::Status FeedTarFile(const DataFile& file, TarReader& reader, MayContinue may_continue) {
  std::array<uint8_t, 8192> buffer;  // the headers and labels between two images
  while (reader.position() < file.size()) {
    GG_RETURN_IF_ERROR(may_continue());
    const uint64_t offset = reader.position();
    const auto bytes = absl::MakeSpan(buffer).subspan(0, file.size() - offset);
    GG_RETURN_IF_ERROR(Annotate(file.ReadAt(offset, bytes), file.name()));
    GG_RETURN_IF_ERROR(reader.Feed(offset, bytes));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<const ShardSource>> OpenLocalShards(
    const std::vector<std::string>& paths, const OpenOptions& options) {
  auto source = std::make_shared<LocalShards>();
  for (const std::string& path : paths) {
    GG_RETURN_IF_ERROR(options.may_continue());
    GG_RETURN_IF_ERROR(source->Add(path, options));
  }
  return source;
}

}  // namespace gg
