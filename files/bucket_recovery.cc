// SPDX-License-Identifier: Apache-2.0
#include "files/bucket_recovery.h"

#include <algorithm>
#include <cstdio>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "core/status.h"
#include "files/block_store.h"
#include "files/download.h"
#include "files/tree_builder.h"
#include "platform/parallel.h"
#include "security/mac.h"

namespace gg {
namespace {

using gossipgrad::v1::BucketRecord;

constexpr size_t kRecoveryConnections = 8;

// The records of one job, by the name of their artifact.
using JobRecords = std::map<std::string, BucketRecord>;

absl::Status ForEachObject(size_t count,
                           absl::FunctionRef<absl::Status(size_t, std::string&)> task) {
  ParallelRun run;
  const auto work = [&](size_t lane) {
    std::string data;
    for (size_t index = lane; index < count && run.status().ok(); index += kRecoveryConnections)
      GG_RETURN_IF_ERROR(task(index, data));
    return absl::OkStatus();
  };
  return run.Run(std::min(count, kRecoveryConnections), work, absl::OkStatus);
}

// A record names its keys below the coordinator's prefix, but the user may have named a shorter one.
std::optional<BucketRecord> ParseRecord(const std::string& key, absl::string_view data) {
  BucketRecord record;
  if (!record.ParseFromString(std::string(absl::ClippedSubstr(data, kMacBytes))))
    return std::nullopt;
  const Artifact& artifact = record.artifact();
  const std::string& own_key = record.keys().record_key();
  if (!CheckArtifact(artifact).ok() || !IsListed(artifact) || !key.ends_with(own_key) ||
      Sha256Of(record.list()) != artifact.list(0).sha256())
    return std::nullopt;
  for (BlockKeys::Block& block : *record.mutable_keys()->mutable_blocks())
    block.set_key(key.substr(0, key.size() - own_key.size()) + block.key());
  return record;
}

BucketSave SaveOfParts(const JobRecords& records, std::string name,
                       const std::vector<Artifact>& parts, std::string caveat = "") {
  const BucketRecord& first = records.at(parts.front().name());
  BucketSave save = {.job_id = first.artifact().job_id(),
                     .job_name = first.job_name(),
                     .name = std::move(name),
                     .caveat = std::move(caveat),
                     .time = absl::FromUnixNanos(first.begun_nanos()),
                     .parts = {}};
  for (const Artifact& part : parts) {
    save.bytes += part.listed_bytes();
    save.parts.push_back(records.at(part.name()));
  }
  return save;
}

BucketSave ModelOfJob(const JobRecords& records) {
  const Artifact& model = records.at(kModelArtifact).artifact();
  std::vector<Artifact> parts = {model};
  std::string caveat = model.is_final() ? "" : "the job had not succeeded";
  for (const std::string& shard : model.shards()) {
    if (records.contains(shard)) {
      parts.push_back(records.at(shard).artifact());
    } else {
      caveat = "some workers' files are missing";
    }
  }
  return SaveOfParts(records, kModelArtifact, parts, caveat);
}

void AddSavesOfJob(const JobRecords& records, std::vector<BucketSave>& saves) {
  std::vector<Artifact> artifacts;
  for (const auto& [name, record] : records) {
    artifacts.push_back(record.artifact());
    if (ParseCheckpointName(name).has_value())
      saves.push_back(SaveOfParts(records, name, {record.artifact()}));
  }
  for (const std::vector<Artifact>& parts : WholeSaves(artifacts))
    saves.push_back(SaveOfParts(records, SaveNameOf(parts.front()), parts));
  if (const std::vector<Artifact> parts = NewestUnconfirmedParts(artifacts); !parts.empty()) {
    saves.push_back(SaveOfParts(records, SaveNameOf(parts.front()) + "-unconfirmed", parts,
                                "the program may not have completed it"));
  }
  if (records.contains(kModelArtifact)) saves.push_back(ModelOfJob(records));
}

}  // namespace

absl::StatusOr<BucketContents> ListBucketSaves(ObjectStorage& bucket) {
  std::vector<StoredObject> objects;
  GG_RETURN_IF_ERROR(bucket.List("", [&](const StoredObject& object) {
    if (BlockStore::IsRecordKey(object.key) && absl::StrContains(object.key, "gossipgrad-") &&
        object.bytes <= 4 * kMaxListBytes)
      objects.push_back(object);
  }));
  std::vector<std::optional<BucketRecord>> records(objects.size());
  GG_RETURN_IF_ERROR(ForEachObject(objects.size(), [&](size_t index, std::string& data) {
    const StoredObject& object = objects[index];
    const absl::Status read = bucket.Read(object.key, object.bytes, data);
    if (read.ok()) records[index] = ParseRecord(object.key, data);
    return absl::IsDataLoss(read) ? absl::OkStatus() : read;
  }));

  BucketContents contents;
  std::map<std::string, JobRecords> jobs;
  for (size_t index = 0; index < objects.size(); ++index) {
    std::optional<BucketRecord>& record = records[index];
    if (!record.has_value()) {
      contents.unreadable.push_back(objects[index].key);
    } else if (const Artifact& artifact = record->artifact(); !artifact.job_id().empty()) {
      BucketRecord& known = jobs[artifact.job_id()][artifact.name()];
      if (known.begun_nanos() <= record->begun_nanos()) known = *std::move(record);
    }
  }
  for (const auto& [job_id, of_job] : jobs) AddSavesOfJob(of_job, contents.saves);
  std::ranges::stable_sort(contents.saves, {}, &BucketSave::time);
  return contents;
}

absl::Status DownloadBucketSave(ObjectStorage& bucket, const BucketSave& save,
                                const std::filesystem::path& path) {
  std::vector<FileList> lists;
  std::vector<std::map<std::string, std::string>> keys;  // By part and hash.
  for (const BucketRecord& part : save.parts) {
    GG_ASSIGN_OR_RETURN(lists.emplace_back(), ParseFileList(part.list()));
    keys.emplace_back();
    for (const BlockKeys::Block& block : part.keys().blocks())
      keys.back()[HashInKey(block.key())] = block.key();
  }
  GG_ASSIGN_OR_RETURN(const MergedFiles files, MergeLists(lists));
  // A second call continues with what this directory has.
  const std::filesystem::path built =
      path.parent_path() /
      absl::StrCat(".pull-", DigestOf(save.parts.front().artifact()).substr(0, 16));
  TreeBuilder builder(files, built, /*is_durable=*/true);
  GG_ASSIGN_OR_RETURN(const auto missing, builder.Begin({}, {}));

  Mutex mu;
  LostBlocks lost;
  GG_RETURN_IF_ERROR(ForEachObject(missing.size(), [&](size_t index, std::string& data) {
    const auto& [part, block] = missing[index];
    const auto key = keys[part].find(block.hash);
    absl::Status read = key == keys[part].end() ? absl::DataLossError("its record does not name it")
                                                : bucket.Read(key->second, block.bytes, data);
    if (read.ok() && HashOfBlock(data) != block.hash)
      read = absl::DataLossError("checksum mismatch");
    if (!absl::IsDataLoss(read)) return read.ok() ? builder.Write(block, data) : read;
    MutexLock lock(&mu);
    lost[block.hash] = read;
    return absl::OkStatus();
  }));
  const absl::Status finished = builder.Finish(lost);
  if (absl::IsDataLoss(finished))
    return KeepIntactFiles(built, path.string() + kIncompleteSuffix, finished);
  GG_RETURN_IF_ERROR(finished);
  return std::rename(built.c_str(), path.c_str()) == 0 ? absl::OkStatus()
                                                       : FileError("write", path);
}

}  // namespace gg
