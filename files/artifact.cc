// SPDX-License-Identifier: Apache-2.0
#include "files/artifact.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <cstring>
#include <filesystem>
#include <functional>
#include <map>
#include <set>
#include <system_error>
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "core/checkpoint_id.h"
#include "core/hex.h"
#include "core/status.h"
#include "platform/file.h"

namespace gg {
namespace {

constexpr int kMaxArtifactFiles = 16;
constexpr uint64_t kMaxArtifactFileBytes = uint64_t{1} << 50;  // sums cannot overflow
constexpr uint64_t kMaxCatchUpBytes = 256 << 20;               // seconds of a slow disk
constexpr char kUnconfirmedSuffix[] = ".unconfirmed";

std::vector<std::vector<Artifact>> GroupParts(const std::vector<Artifact>& artifacts,
                                              bool unconfirmed) {
  std::map<std::pair<CheckpointId, int>, std::map<int, const Artifact*>, std::greater<>> found;
  for (const Artifact& artifact : artifacts) {
    const std::optional<CheckpointPart> part = ParsePartName(artifact.name());
    if (part.has_value() && part->is_unconfirmed == unconfirmed)
      found[{part->id, part->size}][part->rank] = &artifact;
  }
  std::vector<std::vector<Artifact>> saves;
  for (const auto& [checkpoint, parts] : found) {
    if (!unconfirmed && std::ssize(parts) < checkpoint.second) continue;
    saves.emplace_back();
    for (const auto& [rank, part] : parts) saves.back().push_back(*part);
  }
  return saves;
}

std::vector<Artifact> FirstSave(std::vector<std::vector<Artifact>> saves) {
  return saves.empty() ? std::vector<Artifact>() : std::move(saves.front());
}

}  // namespace

std::string NameOf(const CheckpointPart& part) {
  return absl::StrCat(NameOf(part.id), ".part-", part.rank, "-of-", part.size,
                      part.is_unconfirmed ? kUnconfirmedSuffix : "");
}

std::optional<CheckpointPart> ParsePartName(absl::string_view name) {
  using Halves = std::pair<absl::string_view, absl::string_view>;
  const Halves halves = absl::StrSplit(absl::StripSuffix(name, kUnconfirmedSuffix), ".part-");
  const Halves numbers = absl::StrSplit(halves.second, "-of-");
  CheckpointPart part{ParseCheckpointName(halves.first).value_or(CheckpointId())};
  part.is_unconfirmed = absl::EndsWith(name, kUnconfirmedSuffix);
  const bool is_valid = absl::SimpleAtoi(numbers.first, &part.rank) &&
                        absl::SimpleAtoi(numbers.second, &part.size) && part.rank >= 0 &&
                        part.rank < part.size && NameOf(part) == name;
  return is_valid ? std::optional(part) : std::nullopt;
}

std::vector<std::vector<Artifact>> WholeSaves(const std::vector<Artifact>& artifacts) {
  return GroupParts(artifacts, /*unconfirmed=*/false);
}

std::vector<Artifact> NewestWholeParts(const std::vector<Artifact>& artifacts) {
  return FirstSave(WholeSaves(artifacts));
}

std::string SaveNameOf(const Artifact& artifact) {
  if (const std::optional<CheckpointPart> part = ParsePartName(artifact.name()))
    return NameOf(part->id);
  return ParseCheckpointName(artifact.name()).has_value() ? artifact.name() : "";
}

std::vector<Artifact> NewestUnconfirmedParts(const std::vector<Artifact>& artifacts) {
  return FirstSave(GroupParts(artifacts, /*unconfirmed=*/true));
}

bool IsOutput(const Artifact& artifact) {
  return artifact.name() == kModelArtifact || artifact.name() == kFilesArtifact ||
         artifact.name().starts_with(kShardPrefix);
}

const google::protobuf::RepeatedPtrField<Artifact::File>& OwnFilesOf(const Artifact& artifact) {
  return IsListed(artifact) ? artifact.list() : artifact.files();
}

uint64_t BytesOf(const Artifact& artifact) {
  uint64_t bytes = 0;
  for (const Artifact::File& file : OwnFilesOf(artifact)) bytes += file.bytes();
  return bytes;
}

std::string DigestOf(const Artifact& artifact) {
  return Sha256Of(artifact.SerializeAsString());
}

bool IsPlainName(absl::string_view name) {
  return !name.empty() && name != "." && name != ".." && !absl::StrContains(name, '/') &&
         !absl::StrContains(name, '\0');
}

absl::Status CheckArtifact(const Artifact& artifact) {
  std::set<std::string> names;
  const auto is_valid = [&](const Artifact::File& file) {
    return IsPlainName(file.name()) && names.insert(file.name()).second &&
           IsSha256(file.sha256()) && file.bytes() <= kMaxArtifactFileBytes;
  };
  const auto& files = OwnFilesOf(artifact);
  const bool has_one_form = !IsListed(artifact) || (artifact.files().empty() && files.size() == 1 &&
                                                    files[0].bytes() <= kMaxListBytes);
  const std::string& name = artifact.name();
  const bool is_named =
      artifact.job_id().empty()
          ? files.size() == 1 && (IsListed(artifact) ? IsSha256(name) : name == files[0].sha256())
          : IsPlainName(artifact.job_id()) &&
                ((IsOutput(artifact) && IsPlainName(name)) || ParsePartName(name).has_value() ||
                 name == NameOf(ParseCheckpointName(name).value_or(CheckpointId())));
  if (is_named && has_one_form && !files.empty() && files.size() <= kMaxArtifactFiles &&
      std::all_of(files.begin(), files.end(), is_valid))
    return absl::OkStatus();
  return absl::InvalidArgumentError("the list of files is malformed");
}

absl::StatusOr<ArtifactReader> ArtifactReader::Open(const std::vector<std::string>& paths) {
  ArtifactReader reader;
  for (const std::string& path : paths) {
    Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat about = {};
    if (file.get() < 0 || fstat(file.get(), &about) != 0) return FileError("read", path);
    if (!S_ISREG(about.st_mode)) return absl::InvalidArgumentError(path + " is not a regular file");
    reader.files_.push_back({path, std::move(file), static_cast<uint64_t>(about.st_size)});
  }
  return reader;
}

std::vector<std::pair<std::string, std::string>> ArtifactReader::OpenPaths() const {
  std::vector<std::pair<std::string, std::string>> paths;
  paths.reserve(files_.size());
  for (const File& file : files_)
    paths.emplace_back(std::filesystem::path(file.path).filename(),
                       absl::StrCat("/proc/self/fd/", file.descriptor.get()));
  return paths;
}

absl::StatusOr<std::string> ArtifactReader::Hash() const {
  Sha256 hash;
  for (uint64_t offset = 0;;) {
    GG_ASSIGN_OR_RETURN(const std::string chunk, Read(offset, kMaxChunkBytes));
    if (chunk.empty()) return hash.Finish();
    hash.Add(chunk);
    offset += chunk.size();
  }
}

absl::StatusOr<std::string> ArtifactReader::Read(uint64_t offset, uint64_t max_bytes) const {
  for (const File& file : files_) {
    if (offset >= file.bytes) {
      offset -= file.bytes;
      continue;
    }
    std::string chunk(std::min({max_bytes, kMaxChunkBytes, file.bytes - offset}), '\0');
    const ssize_t got = TEMP_FAILURE_RETRY(
        pread(file.descriptor.get(), chunk.data(), chunk.size(), static_cast<off_t>(offset)));
    if (got < 0) return FileError("read", file.path);
    if (got == 0 && max_bytes > 0) return absl::DataLossError(file.path + " has become shorter");
    chunk.resize(static_cast<size_t>(got));
    return chunk;
  }
  return "";
}

absl::Status ArtifactWriter::Write(uint64_t offset, absl::string_view data) {
  if (offset == offset_ && file_.get() >= 0 && !data.empty()) {
    if (data.size() > missing_) return absl::DataLossError(path() + " is longer than listed");
    GG_RETURN_IF_ERROR(platform::WriteFully(file_.get(), data, path()));
    // Gigabytes of dirty pages would stall the last call, and the commits of a store on this disk.
    sync_file_range(file_.get(), 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
    Count(data);
  }
  return CatchUp();
}

void ArtifactWriter::Count(absl::string_view data) {
  hash_.Add(data);
  offset_ += data.size();
  missing_ -= data.size();
}

absl::Status ArtifactWriter::CatchUp() {
  std::string buffer(64 << 10, '\0');
  for (const uint64_t end = offset_ + kMaxCatchUpBytes; !complete() && offset_ < end;) {
    const Artifact::File& listed = OwnFilesOf(artifact_)[index_];
    if (file_.get() < 0) {
      std::error_code error;
      std::filesystem::create_directories(directory_, error);
      errno = error.value();
      if (!error)
        file_ = Descriptor(open(path().c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0666));
      if (file_.get() < 0) return FileError("write", path());
      missing_ = listed.bytes();
    }
    const ssize_t got = TEMP_FAILURE_RETRY(read(file_.get(), buffer.data(), buffer.size()));
    if (got < 0) return FileError("read", path());
    if (std::cmp_greater(got, missing_))
      return absl::DataLossError(path() + " is longer than listed");
    Count({buffer.data(), static_cast<size_t>(got)});
    if (got > 0) continue;
    if (missing_ > 0) break;
    if (hash_.Finish() != listed.sha256())
      return absl::DataLossError(listed.name() + " is corrupt: SHA-256 mismatch");
    if (fsync(file_.get()) != 0) return FileError("write", path());
    file_.Close();
    ++index_;
  }
  return absl::OkStatus();
}

}  // namespace gg
