// SPDX-License-Identifier: Apache-2.0
//
// Each whole artifact in a bucket has a BucketRecord there, from which a coordinator that was restored
// from an older snapshot learns of it. `secret` is the store's, and authenticates the records.
// Thread-safety and errors: as in storage/object_storage.h.
#ifndef GOSSIPGRAD_FILES_BUCKET_RECORDS_H_
#define GOSSIPGRAD_FILES_BUCKET_RECORDS_H_

#include <string>
#include <vector>

#include "files/block_store.h"

namespace gg {

absl::Status WriteBucketRecord(ObjectStorage& bucket, const std::string& secret,
                               const gossipgrad::v1::BucketRecord& record);

// Returns the records among the result of FindStrays whose blocks all exist, the oldest first.
absl::StatusOr<std::vector<gossipgrad::v1::BucketRecord>> ReadStrayRecords(
    const BlockStore& blocks, const std::string& secret, const std::vector<StoredObject>& strays);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_BUCKET_RECORDS_H_
