// SPDX-License-Identifier: Apache-2.0
//
// A second copy of the revocations, in STORE.revoked. It outlasts a snapshot that replaces the store.
// Thread-safety: one call at a time for a store. Without a store's path, they do nothing.
#ifndef GOSSIPGRAD_COORDINATOR_SERVICE_REVOCATION_FILE_H_
#define GOSSIPGRAD_COORDINATOR_SERVICE_REVOCATION_FILE_H_

#include <set>
#include <string>

#include "absl/status/statusor.h"

namespace gg {

// Returns subjects, as in core/revocation.h. A missing file has none.
absl::StatusOr<std::set<std::string>> ReadRevocations(const std::string& store_path);
absl::Status WriteRevocations(const std::string& store_path, const std::set<std::string>& subjects);

}  // namespace gg

#endif  // GOSSIPGRAD_COORDINATOR_SERVICE_REVOCATION_FILE_H_
