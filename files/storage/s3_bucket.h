// SPDX-License-Identifier: Apache-2.0
//
// Objects in an S3-compatible bucket. Each is written by one PUT, so there are no multipart uploads.
// A call tries three times before it returns kAborted.
// Thread-safety and errors: as in object_storage.h.
#ifndef GOSSIPGRAD_FILES_STORAGE_S3_BUCKET_H_
#define GOSSIPGRAD_FILES_STORAGE_S3_BUCKET_H_

#include <memory>
#include <string>

#include "files/storage/object_storage.h"

namespace gg {

// `address` is s3://BUCKET or s3://BUCKET/PREFIX. The endpoint, the region and the key come from AWS's
// variables and files. It sends no request.
absl::StatusOr<std::unique_ptr<ObjectStorage>> OpenBucket(const std::string& address);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_STORAGE_S3_BUCKET_H_
