// SPDX-License-Identifier: Apache-2.0
//
// The part of a snapshot that follows the store: an archive of the CA and the stored files
// (coordinator/store/README.md#snapshots).
// Thread-safety: one call at a time for a store. Errors: as in artifact.h.
#ifndef GOSSIPGRAD_FILES_BACKUP_H_
#define GOSSIPGRAD_FILES_BACKUP_H_

#include <string>

#include "absl/status/statusor.h"
#include "files/archive.h"
#include "files/store.h"

namespace gg {

struct BackupPlaces {
  std::string store;  // The file of the job store.
  std::string ca;     // The CA's directory; "" = none.
};

// `files` may be null.
absl::Status WriteBackup(const BackupPlaces& places, FileStore* files, ArchiveSink sink);

// If the store is a snapshot, puts its CA and files into their places and leaves only the store.
// Returns whether it was one. After a crash, the next call finishes the work. It changes the
// umask meanwhile, so call it before other threads make files.
absl::StatusOr<bool> RestoreBackup(const BackupPlaces& places);
// Returns when the store was last restored, or the infinite past.
absl::Time RestoreTimeOf(const std::string& store);

// Returns a sentence that says what a backup leaves in the bucket, or "". `files` may be null.
std::string OmittedFromBackup(const FileStore* files);

}  // namespace gg

#endif  // GOSSIPGRAD_FILES_BACKUP_H_
