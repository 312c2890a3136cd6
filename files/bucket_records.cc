// SPDX-License-Identifier: Apache-2.0
#include "files/bucket_records.h"

#include <algorithm>
#include <set>

#include "core/status.h"
#include "security/mac.h"

namespace gg {

using gossipgrad::v1::BucketRecord;

absl::Status WriteBucketRecord(ObjectStorage& bucket, const std::string& secret,
                               const BucketRecord& record) {
  const std::string bytes = record.SerializeAsString();
  return bucket.Write(record.keys().record_key(), Mac(secret, {"record", bytes}) + bytes);
}

absl::StatusOr<std::vector<BucketRecord>> ReadStrayRecords(
    const BlockStore& blocks, const std::string& secret, const std::vector<StoredObject>& strays) {
  std::set<std::string> stray_keys;
  for (const StoredObject& stray : strays) stray_keys.insert(stray.key);
  const auto exists = [&](const BlockKeys::Block& block) {
    return stray_keys.contains(block.key()) || blocks.HasStored(block.key());
  };
  std::vector<BucketRecord> records;
  for (const StoredObject& stray : strays) {
    if (!BlockStore::IsRecordKey(stray.key)) continue;
    std::string data;
    GG_RETURN_IF_ERROR(blocks.storage().Read(stray.key, stray.bytes, data));
    const std::string bytes(absl::ClippedSubstr(data, kMacBytes));
    BucketRecord record;
    if (SameMac(data.substr(0, kMacBytes), Mac(secret, {"record", bytes})) &&
        record.ParseFromString(bytes) && std::ranges::all_of(record.keys().blocks(), exists))
      records.push_back(std::move(record));
  }
  std::ranges::sort(records, {}, &BucketRecord::begun_nanos);
  return records;
}

}  // namespace gg
