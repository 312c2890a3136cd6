// SPDX-License-Identifier: Apache-2.0
//
// Recognises, by their content, the files that give access to a cluster: private keys, join tokens,
// and a coordinator's store with its snapshots. It does not look into compressed files.
// Thread-safety: pure but for the files.
#ifndef GOSSIPGRAD_FILES_CLUSTER_SECRETS_H_
#define GOSSIPGRAD_FILES_CLUSTER_SECRETS_H_

#include <filesystem>

namespace gg {

// Returns whether `path` is such a file, or a directory that belongs to a store beside it. It reads
// the whole file, a mebibyte at a time. A file that cannot be read holds no secret.
bool HoldsClusterSecret(const std::filesystem::path& path);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_CLUSTER_SECRETS_H_
