// SPDX-License-Identifier: Apache-2.0
//
// Finds the key for a bucket where AWS's tools look: in variables, a web identity, the profile, and
// a container's credential service, in this order. It never asks an instance's metadata service.
// Thread-safety: thread-safe. Errors: as in object_storage.h.
#ifndef GOSSIPGRAD_FILES_STORAGE_AWS_CREDENTIALS_H_
#define GOSSIPGRAD_FILES_STORAGE_AWS_CREDENTIALS_H_

#include <string>

#include "absl/status/statusor.h"
#include "core/sync.h"
#include "files/storage/s3_signature.h"

namespace gg::s3 {

class CredentialSource {
 public:
  // Reads files again after a second, and renews a temporary key before URLs could outlive it.
  absl::StatusOr<Credentials> Get(const std::string& region);

 private:
  Mutex mu_;
  absl::StatusOr<Credentials> known_ ABSL_GUARDED_BY(mu_);
  absl::Time next_search_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
};

// Returns the host of one of AWS's own services.
std::string AwsHost(const std::string& service, const std::string& region);

}  // namespace gg::s3

#endif  // GOSSIPGRAD_FILES_STORAGE_AWS_CREDENTIALS_H_
