// SPDX-License-Identifier: Apache-2.0
#include "files/block_store.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "core/clock.h"
#include "core/hex.h"
#include "core/status.h"
#include "files/storage/disk_storage.h"
#include "platform/host.h"

namespace gg {
namespace {

constexpr char kRecordName[] = "record";
constexpr size_t kUploadNameDigits = 16;

absl::string_view LastNameOf(absl::string_view key) {
  return key.substr(key.rfind('/') + 1);
}

std::string UploadOfKey(const std::string& key) {
  return key.substr(0, key.rfind('/') + 1);
}

// Blocks are not shared between owners, since nobody verifies what is written to a bucket.
std::string OwnerOf(const Artifact& artifact) {
  return artifact.job_id().empty() ? "script-" + artifact.name() : artifact.job_id();
}

std::string NewUploadOf(const std::string& owner) {
  return absl::StrCat(owner, "/", absl::Hex(UniqueBits(), absl::kZeroPad16), "/");
}

bool HasKeyForm(absl::string_view key) {
  const auto is_hex = [](absl::string_view text, size_t digits) {
    return text.size() == digits &&
           text.find_first_not_of("0123456789abcdef") == absl::string_view::npos;
  };
  const std::vector<absl::string_view> names = absl::StrSplit(key, '/');
  return names.size() == 3 && is_hex(names[1], kUploadNameDigits) &&
         (names[2] == kRecordName || is_hex(names[2], 2 * kBlockHashBytes));
}

absl::Status NoLongerHeld() {
  return absl::FailedPreconditionError(
      "the coordinator no longer has these files: newer ones have replaced them, or the transfer "
      "has paused for too long");
}

}  // namespace

std::string HashInKey(absl::string_view key) {
  return BytesFromHex(LastNameOf(key));
}

bool BlockStore::IsRecordKey(absl::string_view key) {
  return LastNameOf(key) == kRecordName;
}

absl::Status BlockStore::Probe() const {
  const std::string data = "probe";
  const std::string upload = prefix_ + NewUploadOf("probe");
  const std::string key = upload + absl::BytesToHexString(HashOfBlock(data));
  // The listing comes first, because some servers create a misspelt bucket at a write.
  GG_RETURN_IF_ERROR(storage_.List(upload, [](const StoredObject&) {}));
  GG_RETURN_IF_ERROR(storage_.Write(key, data));
  std::string read;
  absl::Status status = storage_.Read(key, data.size(), read);
  status.Update(storage_.Delete({key}));
  return status;
}

std::vector<std::string> BlockStore::ReusableKeys(const std::string& owner,
                                                  const std::vector<FileBlock>& blocks,
                                                  const std::string& donor_job) const {
  std::vector<const Holder*> donors;
  for (const auto& [digest, holder] : holders_) {
    if (holder.owner == owner || holder.owner == donor_job) donors.push_back(&holder);
  }
  std::vector<std::string> keys;
  for (const FileBlock& block : blocks) {
    const std::string name = absl::BytesToHexString(block.hash);
    const auto donor = std::ranges::find_if(donors, [&](const Holder* holder) {
      const auto found = holder->blocks.find(name);
      if (found == holder->blocks.end()) return false;
      const auto& [key, held] = *found->second;
      // A job must never get to write a block of another.
      return held.bytes == block.bytes && !held.is_corrupt &&
             (held.is_stored() || key.starts_with(prefix_ + owner + "/"));
    });
    keys.push_back(donor == donors.end() ? "" : (*donor)->blocks.at(name)->first);
  }
  return keys;
}

absl::Status BlockStore::ConfirmReused(const Artifact& artifact,
                                       const std::vector<FileBlock>& blocks,
                                       const std::string& donor_job) {
  std::map<std::string, std::set<std::string>> uploads;  // By their owner's prefix.
  {
    MutexLock lock(&mu_);
    for (const std::string& key : ReusableKeys(OwnerOf(artifact), blocks, donor_job)) {
      if (key.empty()) continue;
      uploads[key.substr(0, key.find('/', prefix_.size()) + 1)].insert(UploadOfKey(key));
    }
  }
  for (const auto& [owner, own] : uploads)
    GG_RETURN_IF_ERROR(Refresh(own.size() == 1 ? *own.begin() : owner, [](const StoredObject&) {}));
  return absl::OkStatus();
}

void BlockStore::Verify(const Artifact& artifact, const std::string& hash) {
  const auto found = Find(DigestOf(artifact), hash);
  if (!found.ok()) return;
  Pin(artifact);
  std::string data;
  const absl::Status read = storage_.Read(found->first, found->second.bytes, data);
  const bool is_corrupt = read.ok() ? HashOfBlock(data) != hash : absl::IsDataLoss(read);
  if (!is_corrupt) return;
  MutexLock lock(&mu_);
  if (const auto block = blocks_.find(found->first); block != blocks_.end())
    block->second.is_corrupt = true;
}

BlockKeys BlockStore::Reserve(const Artifact& artifact, const std::vector<FileBlock>& blocks,
                              const std::string& donor_job) {
  const std::string owner = OwnerOf(artifact);
  const std::string upload = prefix_ + NewUploadOf(owner);
  MutexLock lock(&mu_);
  const std::vector<std::string> reused = ReusableKeys(owner, blocks, donor_job);
  BlockKeys keys;
  if (has_records_) keys.set_record_key(upload + kRecordName);
  for (size_t i = 0; i < blocks.size(); ++i) {
    BlockKeys::Block& reserved = *keys.add_blocks();
    reserved.set_key(reused[i].empty() ? upload + absl::BytesToHexString(blocks[i].hash)
                                       : reused[i]);
    reserved.set_bytes(blocks[i].bytes);
  }
  HoldLocked(artifact, keys);
  return keys;
}

void BlockStore::Hold(const Artifact& artifact, const BlockKeys& keys) {
  MutexLock lock(&mu_);
  HoldLocked(artifact, keys);
}

void BlockStore::HoldLocked(const Artifact& artifact, const BlockKeys& keys) {
  Holder holder{OwnerOf(artifact), {}};
  const auto hold = [&](const std::string& key, uint64_t bytes) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    const auto block = blocks_.try_emplace(key, Block{bytes}).first;
    if (holder.blocks.emplace(LastNameOf(block->first), block).second) ++block->second.holders;
    released_.erase(key);
  };
  for (const BlockKeys::Block& block : keys.blocks()) hold(block.key(), block.bytes());
  if (!keys.record_key().empty()) hold(keys.record_key(), 0);
  Drop(std::exchange(holders_[DigestOf(artifact)], std::move(holder)));
}

bool BlockStore::Holds(const Artifact& artifact) const {
  MutexLock lock(&mu_);
  return holders_.contains(DigestOf(artifact));
}

bool BlockStore::HasStored(const std::string& key) const {
  MutexLock lock(&mu_);
  return blocks_.contains(key) && blocks_.at(key).is_stored();
}

void BlockStore::Drop(const Holder& holder) {
  for (const auto& [name, block] : holder.blocks) {
    if (--block->second.holders == 0) released_.insert(blocks_.extract(block).key());
  }
}

void BlockStore::DropUnused() {
  std::erase_if(holders_, [this](const auto& entry) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    const bool is_unused = entry.second.is_released && entry.second.pinned == absl::InfinitePast();
    if (is_unused) Drop(entry.second);
    return is_unused;
  });
}

void BlockStore::Release(const Artifact& artifact) {
  MutexLock lock(&mu_);
  if (const auto found = holders_.find(DigestOf(artifact)); found != holders_.end())
    found->second.is_released = true;
  DropUnused();
}

void BlockStore::Pin(const Artifact& artifact) {
  const std::string own = DigestOf(artifact);
  const std::string owner = OwnerOf(artifact);
  MutexLock lock(&mu_);
  const auto found = holders_.find(own);
  if (found == holders_.end()) return;
  for (auto& [digest, holder] : holders_) {
    // The parts of one download are released together.
    const bool is_sibling =
        holder.owner == owner && holder.is_released == found->second.is_released;
    if (digest == own || (is_sibling && holder.pinned != absl::InfinitePast()))
      holder.pinned = RealClock().Now();
  }
}

void BlockStore::Unpin(absl::Duration idle, const std::string& job_id) {
  MutexLock lock(&mu_);
  const absl::Time oldest = RealClock().Now() - idle;
  for (auto& [digest, holder] : holders_) {
    if (holder.pinned <= oldest || holder.owner == job_id) holder.pinned = absl::InfinitePast();
  }
  DropUnused();
}

absl::StatusOr<std::pair<std::string, BlockStore::Block>> BlockStore::Find(
    const std::string& digest, const std::string& hash) const {
  MutexLock lock(&mu_);
  const auto holder = holders_.find(digest);
  if (holder == holders_.end()) return NoLongerHeld();
  const auto block = holder->second.blocks.find(absl::BytesToHexString(hash));
  if (block == holder->second.blocks.end())
    return absl::PermissionDeniedError("the block is not in this list of files");
  return *block->second;
}

absl::StatusOr<std::vector<std::string>> BlockStore::UnseenKeys(const Artifact& artifact) const {
  MutexLock lock(&mu_);
  const auto holder = holders_.find(DigestOf(artifact));
  if (holder == holders_.end()) return NoLongerHeld();
  std::vector<std::string> keys;
  for (const auto& [name, block] : holder->second.blocks) {
    if (name != kRecordName && !block->second.is_stored()) keys.push_back(block->first);
  }
  return keys;
}

bool BlockStore::NoteListed(const StoredObject& object) {
  MutexLock lock(&mu_);
  const auto block = blocks_.find(object.key);
  if (block == blocks_.end()) return released_.contains(object.key);
  if (block->second.bytes == object.bytes) block->second.listed = RealClock().Now();
  return true;
}

absl::StatusOr<std::vector<std::string>> BlockStore::FindMissing(const Artifact& artifact) {
  GG_ASSIGN_OR_RETURN(std::vector<std::string> keys, UnseenKeys(artifact));
  std::set<std::string> uploads;
  for (const std::string& key : keys) uploads.insert(UploadOfKey(key));
  for (const std::string& upload : uploads)
    GG_RETURN_IF_ERROR(
        storage_.List(upload, [this](const StoredObject& object) { NoteListed(object); }));
  GG_ASSIGN_OR_RETURN(keys, UnseenKeys(artifact));
  std::ranges::transform(keys, keys.begin(), HashInKey);
  return keys;
}

absl::StatusOr<std::vector<std::string>> BlockStore::Sign(const Artifact& artifact, ObjectUse use,
                                                          const std::vector<std::string>& hashes,
                                                          const std::string& content_md5) {
  const std::string digest = DigestOf(artifact);
  std::vector<std::string> urls;
  for (const std::string& hash : hashes) {
    GG_ASSIGN_OR_RETURN(const auto found, Find(digest, hash));
    const auto& [key, block] = found;
    urls.emplace_back();
    if (use == ObjectUse::kWrite && block.is_stored()) continue;
    GG_ASSIGN_OR_RETURN(urls.back(), storage_.Sign(use, key, block.bytes, content_md5));
  }
  return urls;
}

uint64_t BlockStore::HeldBytes() const {
  MutexLock lock(&mu_);
  uint64_t bytes = 0;
  for (const auto& [key, block] : blocks_) bytes += block.bytes;
  return bytes;
}

uint64_t BlockStore::BytesOnlyOf(const std::vector<Artifact>& artifacts) const {
  MutexLock lock(&mu_);
  std::map<const Block*, int> holds;
  uint64_t bytes = 0;
  for (const Artifact& artifact : artifacts) {
    const auto holder = holders_.find(DigestOf(artifact));
    if (holder == holders_.end()) continue;
    for (const auto& [name, block] : holder->second.blocks) {
      if (++holds[&block->second] == block->second.holders) bytes += block->second.bytes;
    }
  }
  return bytes;
}

absl::Status BlockStore::DeleteReleased(size_t max_count) {
  std::vector<std::string> keys;
  {
    MutexLock lock(&mu_);
    std::copy_n(released_.begin(), std::min(max_count, released_.size()), std::back_inserter(keys));
  }
  if (keys.empty()) return absl::OkStatus();
  GG_RETURN_IF_ERROR(storage_.Delete(keys));
  MutexLock lock(&mu_);
  for (const std::string& key : keys) released_.erase(key);
  return absl::OkStatus();
}

absl::Status BlockStore::Refresh(const std::string& prefix, ObjectStorage::Visit on_unknown) {
  const absl::Time began = RealClock().Now();
  GG_RETURN_IF_ERROR(storage_.List(prefix, [&](const StoredObject& object) {
    if (!NoteListed(object)) on_unknown(object);
  }));
  MutexLock lock(&mu_);
  for (auto at = blocks_.lower_bound(prefix); at != blocks_.end() && at->first.starts_with(prefix);
       ++at) {
    if (at->second.listed < began) at->second.listed = absl::InfinitePast();
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<StoredObject>> BlockStore::FindStrays() {
  std::vector<StoredObject> strays;
  GG_RETURN_IF_ERROR(Refresh(prefix_, [&](const StoredObject& object) {
    const absl::string_view name = absl::StripPrefix(object.key, prefix_);
    if (HasKeyForm(has_records_ ? name : absl::StripSuffix(name, kPartialSuffix)))
      strays.push_back(object);
  }));
  return strays;
}

void BlockStore::ReleaseStrays(const std::vector<StoredObject>& strays, absl::Duration age) {
  MutexLock lock(&mu_);
  for (const StoredObject& stray : strays) {
    if (!blocks_.contains(stray.key) && absl::Now() - stray.modified >= age)
      released_.insert(stray.key);
  }
}

}  // namespace gg
