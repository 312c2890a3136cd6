// SPDX-License-Identifier: Apache-2.0
#include "worker/data/shard_store.h"

#include <cassert>
#include <numeric>
#include <utility>

#include "core/status.h"

namespace gg {
namespace {

// Of records whose lengths differ: a 32 x 32 JPEG wastes an eighth, and the links take 1.5 %.
constexpr size_t kBlockBytes = 256;

}  // namespace

std::vector<SampleId> IdsIn(ShardRange range) {
  std::vector<SampleId> ids(static_cast<size_t>(range.count));
  std::iota(ids.begin(), ids.end(), static_cast<SampleId>(range.first));
  return ids;
}

ShardStore::ShardStore(const Dataset& dataset, std::vector<SampleId> ids, uint64_t budget_bytes)
    : dataset_(dataset),
      ids_(std::move(ids)),
      pool_(dataset.record_bytes() > 0 ? dataset.record_bytes() : kBlockBytes, budget_bytes),
      records_(ids_.size()) {}

ShardStore::ShardStore(const Dataset& dataset, ShardRange range, uint64_t budget_bytes)
    : ShardStore(dataset, IdsIn(range), budget_bytes) {}

absl::Status ShardStore::Read(int64_t slot, std::vector<uint8_t>& record) {
  record.clear();
  if (AppendResident(slot, kMaxRecordBytes, record) > 0) return absl::OkStatus();
  GG_RETURN_IF_ERROR(dataset_.Read(id(slot), record));
  MutexLock lock(&mu_);
  source_bytes_ += record.size();
  RecordPool::Record& kept = records_[static_cast<size_t>(slot)];
  if (kept.bytes == 0) kept = pool_.Put(record);  // a padded batch reads a slot twice
  return absl::OkStatus();
}

size_t ShardStore::AppendResident(int64_t slot, size_t max_bytes, std::vector<uint8_t>& out) const {
  MutexLock lock(&mu_);
  const RecordPool::Record kept = records_[static_cast<size_t>(slot)];
  if (kept.bytes > max_bytes) return 0;
  const size_t at = out.size();
  out.resize(at + kept.bytes);
  pool_.Get(kept, out.data() + at);
  return kept.bytes;
}

void ShardStore::Replace(int64_t slot, SampleId id, absl::Span<const uint8_t> record) {
  assert(slot >= 0 && slot < size() && id < dataset_.size());
  ids_[static_cast<size_t>(slot)] = id;
  MutexLock lock(&mu_);
  RecordPool::Record& kept = records_[static_cast<size_t>(slot)];
  pool_.Free(kept);
  kept = pool_.Put(record);
}

uint64_t ShardStore::memory_bytes() const {
  MutexLock lock(&mu_);
  return pool_.taken_bytes();
}

uint64_t ShardStore::TakeSourceBytes() {
  MutexLock lock(&mu_);
  return std::exchange(source_bytes_, 0);
}

}  // namespace gg
