// SPDX-License-Identifier: Apache-2.0
#include "worker/checkpoint/store.h"

#include <algorithm>
#include <filesystem>
#include <limits>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "core/hasher.h"
#include "core/status.h"
#include "platform/file.h"

namespace gg {
namespace {

namespace fs = std::filesystem;

constexpr absl::string_view kManifestEnd = ".json";
constexpr int64_t kMostManifest = int64_t{1} << 30;
constexpr int64_t kPiece = 16 << 20;  // bytes that are read at once

std::string FileOf(Rank replica, absl::string_view end) {
  return absl::StrCat("replica-", absl::Dec(replica, absl::kZeroPad4), end);
}

std::string PathOf(const std::string& folder, absl::string_view name) {
  return (fs::path(folder) / std::string(name)).string();
}

absl::Status WriteChecksummed(const std::string& folder, absl::string_view suffix,
                              absl::FunctionRef<absl::Status(platform::AppendToFile)> fill,
                              CheckpointManifest& manifest) {
  CheckpointFile file{.name = FileOf(manifest.replica, suffix)};
  Hasher checksum;
  // Only now: another worker that has failed to write its part removes the folder while it is empty.
  GG_RETURN_IF_ERROR(platform::MakeFolder(folder));
  GG_RETURN_IF_ERROR(
      platform::FillFile(PathOf(folder, file.name), 0666, [&](platform::AppendToFile append) {
        return fill([&](absl::string_view part) {
          checksum.AddValues(part);
          file.bytes += part.size();
          return append(part);
        });
      }));
  file.checksum = checksum.value();
  manifest.files.push_back(std::move(file));
  return absl::OkStatus();
}

absl::Status CheckFile(const std::string& folder, const CheckpointFile& file) {
  const std::string path = PathOf(folder, file.name);
  GG_ASSIGN_OR_RETURN(const int64_t bytes, platform::FileBytes(path));
  if (static_cast<uint64_t>(bytes) != file.bytes) {
    return absl::DataLossError(
        absl::StrCat(path, ": has ", bytes, " bytes, ", file.bytes, " were written"));
  }
  Hasher checksum;
  for (int64_t at = 0; at < bytes; at += kPiece) {
    const int64_t length = std::min(kPiece, bytes - at);
    GG_ASSIGN_OR_RETURN(const std::string piece, platform::ReadRange(path, at, length, kPiece));
    checksum.AddValues(piece);
  }
  if (checksum.value() == file.checksum) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(path, ": is corrupt: checksum mismatch"));
}

// Also lists the files in the manifest, as far as it gets.
absl::StatusOr<uint64_t> WriteParts(const std::string& run_folder, const std::string& folder,
                                    const ReplicaSnapshot& snapshot, CheckpointManifest& manifest) {
  const Rank replica = manifest.replica;
  for (const auto& spilled : snapshot.spilled) {
    const auto fill = [&](platform::AppendToFile append) { return spilled.second->Read(append); };
    GG_RETURN_IF_ERROR(WriteChecksummed(folder, spilled.first, fill, manifest));
  }
  const auto put = [&](absl::string_view suffix, absl::Span<const absl::string_view> parts) {
    const auto fill = [&](platform::AppendToFile append) -> absl::Status {
      for (const absl::string_view part : parts) GG_RETURN_IF_ERROR(append(part));
      return absl::OkStatus();
    };
    return WriteChecksummed(folder, suffix, fill, manifest);
  };
  GG_RETURN_IF_ERROR(snapshot.write(put));
  GG_RETURN_IF_ERROR(platform::SyncFolder(run_folder));
  const std::string text = WriteManifest(manifest);
  GG_RETURN_IF_ERROR(platform::WriteFile(PathOf(folder, FileOf(replica, kManifestEnd)), text));
  uint64_t bytes = text.size();
  for (const CheckpointFile& file : manifest.files) bytes += file.bytes;
  return bytes;
}

std::vector<Rank> ReplicasIn(const fs::path& folder) {
  std::vector<Rank> replicas;
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    const std::string name = at->path().filename().string();
    absl::string_view number = name;
    Rank replica = 0;
    if (absl::ConsumePrefix(&number, "replica-") && absl::ConsumeSuffix(&number, kManifestEnd) &&
        absl::SimpleAtoi(number, &replica) && FileOf(replica, kManifestEnd) == name) {
      replicas.push_back(replica);
    }
  }
  std::sort(replicas.begin(), replicas.end());
  return replicas;
}

// Of a checkpoint that has lost its name. Manifests record the number, but not the view.
CheckpointId IdInManifests(const StoredCheckpoint& checkpoint) {
  for (const Rank replica : checkpoint.replicas) {
    const auto manifest = ManifestOf(checkpoint, replica);
    if (manifest.ok()) return {.number = manifest->state.standing.checkpoints};
  }
  return {};
}

bool HasAllReplicas(const StoredCheckpoint& checkpoint) {
  const auto manifest = ManifestOf(checkpoint, checkpoint.replicas.front());
  if (!manifest.ok()) return false;
  const int writers = manifest->writers > 0 ? manifest->writers : manifest->workers;
  return std::ssize(checkpoint.replicas) >= writers;
}

// Of `newest_first`, the one to fall back on. A folder of one worker's own never has all replicas: there it is the newest with any.
std::string FullestOf(const std::vector<StoredCheckpoint>& newest_first) {
  std::string fullest;
  size_t most = 0;
  for (const StoredCheckpoint& checkpoint : newest_first) {
    if (checkpoint.replicas.size() <= most) continue;
    most = checkpoint.replicas.size();
    fullest = checkpoint.folder;
    if (HasAllReplicas(checkpoint)) break;
  }
  return fullest;
}

}  // namespace

absl::StatusOr<uint64_t> WriteReplica(const std::string& run_folder, const CheckpointId& id,
                                      CheckpointManifest manifest,
                                      const ReplicaSnapshot& snapshot) {
  const std::string folder = PathOf(run_folder, NameOf(id));
  manifest.files.clear();
  manifest.recipe = snapshot.recipe;
  absl::StatusOr<uint64_t> bytes = WriteParts(run_folder, folder, snapshot, manifest);
  if (bytes.ok()) return bytes;
  std::error_code ignored;
  for (const CheckpointFile& file : manifest.files) fs::remove(PathOf(folder, file.name), ignored);
  fs::remove(folder, ignored);  // stays where others have written their parts
  return bytes;
}

std::string AdviceOfRunsIn(const std::string& folder) {
  constexpr size_t kMaxRunsNamed = 5;
  std::vector<std::string> runs;
  std::error_code error;
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    if (runs.size() < kMaxRunsNamed && !ListCheckpoints(at->path().string()).empty())
      runs.push_back(at->path().string());
  }
  return runs.empty() ? ""
                      : absl::StrCat("; name one of the runs in it: ", absl::StrJoin(runs, ", "));
}

std::vector<StoredCheckpoint> ListCheckpoints(const std::string& folder) {
  std::vector<StoredCheckpoint> found;
  const auto add = [&](const fs::path& path) {
    const std::optional<CheckpointId> id = ParseCheckpointName(path.filename().string());
    if (id.has_value()) found.push_back({*id, path.string(), ReplicasIn(path)});
  };
  std::error_code error;
  fs::path given(folder);
  if (!given.has_filename()) given = given.parent_path();  // "runs/a/"
  add(given);
  if (found.empty()) {
    StoredCheckpoint renamed{{}, given.string(), ReplicasIn(given)};
    renamed.id = IdInManifests(renamed);
    if (!renamed.replicas.empty()) found.push_back(std::move(renamed));
  }
  for (fs::directory_iterator at(folder, error), end; !error && at != end; at.increment(error)) {
    add(at->path());
  }
  std::sort(found.begin(), found.end(),
            [](const StoredCheckpoint& a, const StoredCheckpoint& b) { return a.id > b.id; });
  return found;
}

absl::StatusOr<CheckpointManifest> ManifestOf(const StoredCheckpoint& checkpoint, Rank replica) {
  const std::string path = PathOf(checkpoint.folder, FileOf(replica, kManifestEnd));
  GG_ASSIGN_OR_RETURN(const std::string text, platform::ReadFile(path, kMostManifest));
  absl::StatusOr<CheckpointManifest> manifest = ReadManifest(text);
  if (!manifest.ok()) return Annotate(manifest.status(), path);
  return manifest;
}

absl::StatusOr<CheckpointManifest> CheckReplica(const StoredCheckpoint& checkpoint, Rank replica) {
  GG_ASSIGN_OR_RETURN(CheckpointManifest manifest, ManifestOf(checkpoint, replica));
  for (const CheckpointFile& file : manifest.files) {
    GG_RETURN_IF_ERROR(CheckFile(checkpoint.folder, file));
  }
  return manifest;
}

std::vector<std::string> FilesOfReplica(const std::string& run_folder, const CheckpointId& id,
                                        Rank replica) {
  const std::string folder = PathOf(run_folder, NameOf(id));
  const absl::StatusOr<CheckpointManifest> manifest = ManifestOf({id, folder, {}}, replica);
  if (!manifest.ok()) return {};
  std::vector<std::string> paths;
  for (const CheckpointFile& file : manifest->files) paths.push_back(PathOf(folder, file.name));
  paths.push_back(PathOf(folder, FileOf(replica, kManifestEnd)));
  return paths;
}

StoredReplica Locate(const StoredCheckpoint& checkpoint, const CheckpointManifest& manifest) {
  return {.directory = checkpoint.folder,
          .model_path = PathOf(checkpoint.folder, FileOf(manifest.replica, kModelSuffix)),
          .optimizer_path = PathOfFile(checkpoint, manifest, kOptimizerSuffix),
          .recipe = manifest.recipe};
}

std::string PathOfFile(const StoredCheckpoint& checkpoint, const CheckpointManifest& manifest,
                       absl::string_view suffix) {
  const std::string name = FileOf(manifest.replica, suffix);
  const bool listed = std::ranges::count(manifest.files, name, &CheckpointFile::name) > 0;
  return listed ? PathOf(checkpoint.folder, name) : "";
}

void DeleteOldCheckpoints(const std::string& run_folder, const CheckpointId& next, int64_t keep) {
  std::vector<StoredCheckpoint> old = ListCheckpoints(run_folder);
  // Others may be ahead in writing it.
  std::erase_if(old, [&](const StoredCheckpoint& c) { return c.id >= next; });
  const std::string fullest = FullestOf(old);
  for (const StoredCheckpoint& checkpoint : old) {
    if (keep <= 0 && checkpoint.folder != fullest) {
      std::error_code ignored;  // another worker may be at it
      fs::remove_all(checkpoint.folder, ignored);
    }
    // One that nobody has finished must not push out one that is whole.
    if (!checkpoint.replicas.empty()) --keep;
  }
}

}  // namespace gg
